/** `quorate attest`: signs statements about files, and judges them by policies. */
import { existsSync } from "node:fs";
import type { Command } from "commander";

import type { About } from "../../attestation/verdict.ts";
import { toBase64Url } from "../../core/byte-text.ts";
import { createSigningKey, readSigningKey } from "../../files/signing-key.ts";
import type { Explanation } from "../../state/statements.ts";
import { useGroup, useGroupAsPerson } from "../connection.ts";
import type { CommandContext } from "../context.ts";
import { exitCodes, refusal } from "../failure.ts";
import { type NamedOptions, newCommand, repeatedOption, single, timeUpTo } from "../options.ts";
import { tableLines } from "../terminal/table.ts";
import { shownText } from "../input/values.ts";
import { verifyCommand } from "./cert.ts";
import { type OutOptions, saveCertificate, saveFile, withOut } from "./save-certificate.ts";
import { subjectOf } from "./subject.ts";

interface SayOptions extends NamedOptions {
  readonly says: string;
  readonly reason?: string;
  readonly evidence: readonly string[];
  readonly expires?: number;
}

type PolicyOptions = OutOptions & { readonly says: string; readonly policy: string };

export function attestCommand(context: CommandContext): Command {
  const command = newCommand("attest", "sign what you have checked; prove that enough others did", [
    "quorate attest affirm app.tgz --says clean --as clamav",
    "quorate attest certify app.tgz --says clean --policy '2 of clamav, yara, ann' --out app.cert",
    "quorate attest verify app.cert --keys keys.json --about app.tgz",
  ]);
  const commands = [
    sayCommand(context, "affirm"),
    sayCommand(context, "deny"),
    revokeCommand(context),
    explainCommand(context),
    certifyCommand(context),
    verifyCommand(context),
    keyCommand(context),
    keysCommand(context),
  ];
  for (const inner of commands) command.addCommand(inner);
  return command;
}

function withAbout(command: Command): Command {
  return command
    .argument("<thing>", "a file, or its SHA-256")
    .requiredOption("--says <text>", "what is said of it, like clean; all must use the same text", single);
}

function withPolicy(command: Command): Command {
  return withAbout(command).requiredOption(
    "--policy <policy>",
    "whose affirmations are enough: '2 of ann, bob, (1 of cyd, dee)', or JSON",
    single,
  );
}

function sayCommand(context: CommandContext, verdict: "affirm" | "deny"): Command {
  const example =
    verdict === "affirm" ? "--evidence scan.log --expires 30d" : '--reason "a trojan in lib/x.js"';
  const command = withAbout(
    newCommand(
      verdict,
      `sign that something is ${verdict === "affirm" ? "" : "not "}so; it replaces your earlier statement`,
      [`quorate attest ${verdict} app.tgz --says clean ${example}`],
    ),
  )
    .addOption(
      repeatedOption("--evidence <thing>", "a report or log; only its hash is kept; may be repeated"),
    )
    .option("--expires <time>", "it counts only so long (default: for ever)", timeUpTo("3650d"))
    .option(
      "--signing-key <file>",
      "from `quorate attest key` (default: QUORATE_SIGNING_KEY, or a key for this statement alone)",
    );
  if (verdict === "deny") command.requiredOption("--reason <text>", "what is wrong");
  return useGroupAsPerson(context, command, async ({ log, call }, thing: string, options: SayOptions) => {
    const { says, reason, as } = options;
    const about: About = { subject: await subjectOf(thing, context.interrupts), says };
    const more = {
      ...call,
      evidence: await Promise.all(options.evidence.map(async (one) => subjectOf(one, context.interrupts))),
      expiresInMs: options.expires,
    };
    const { statements } = log.state;
    const { id } = await (reason === undefined
      ? statements.affirm(about, more)
      : statements.deny(about, reason, more));
    context.result({ id, ...about, verdict, by: as }, [
      `${as} ${verdict === "affirm" ? "affirms" : "denies"} ${shownText(says)} of ${shownText(about.subject.name)}`,
      `  id ${id}`,
    ]);
  });
}

function revokeCommand(context: CommandContext): Command {
  const command = newCommand("revoke", "take back a statement of yours, for good", [
    'quorate attest revoke 9f2c… "the scanner was out of date"',
  ])
    .argument("<id>", "as `affirm` prints it, or `explain --json`")
    .argument("<reason>", "why");
  return useGroupAsPerson(
    context,
    command,
    async ({ log, call }, id: string, reason: string, { as }: NamedOptions) => {
      if (!(await log.state.statements.revoke(id, reason, call)))
        throw refusal(
          "NO_SUCH_STATEMENT",
          `That is no present statement of ${as}.`,
          "It was revoked or replaced, or is another name's.",
        );
      context.result({ id, revoked: true }, [
        "It is revoked. Certificates from before still say that it counted then.",
      ]);
    },
  );
}

function explanationLines(
  { stands, needed, because, asOf }: Explanation,
  context: CommandContext,
): readonly string[] {
  const rows = stands.map(({ by, stands: how, reason = "" }) => [
    shownText(by),
    how,
    reason && shownText(reason),
  ]);
  return [
    `${needed === 0 ? "Met:" : "Not met: it"} ${shownText(because)}, as of entry ${asOf.index}.`,
    ...tableLines(["name", "stands", ""], rows, context.printers.out.paint),
  ];
}

function explainCommand(context: CommandContext): Command {
  const command = newCommand("explain", "say what is missing, and from whom; exit code 1 if anything is", [
    "quorate attest explain app.tgz --says clean --policy '2 of clamav, yara, ann'",
  ]);
  return useGroup(
    context,
    withPolicy(command),
    async ({ log, call }, thing: string, { says, policy }: PolicyOptions) => {
      const explanation = await log.state.statements.explain(
        { subject: await subjectOf(thing, context.interrupts), says },
        policy,
        call,
      );
      context.result(explanation, explanationLines(explanation, context));
      return explanation.needed === 0 ? exitCodes.ok : exitCodes.failed;
    },
  );
}

function certifyCommand(context: CommandContext): Command {
  const command = newCommand("certify", "get a certificate that the statements meet a policy", [
    "quorate attest certify app.tgz --says clean --policy '2 of clamav, yara, ann' --out app.cert",
  ]);
  return useGroup(
    context,
    withOut(withPolicy(command)),
    async (group, thing: string, options: PolicyOptions) => {
      const about = { subject: await subjectOf(thing, context.interrupts), says: options.says };
      await saveCertificate(group, options, context, async ({ state }, call) => {
        const found = await state.statements.certify(about, options.policy, call);
        if (found.kind === "certified") return found.certificate;
        throw refusal(
          "NOT_CERTIFIED",
          `The policy ${shownText(found.because)}.`,
          "`quorate attest explain` says where each name stands.",
        );
      });
    },
  );
}

function keyCommand(context: CommandContext): Command {
  const command = newCommand("key", "register your signing key, in place of an earlier one", [
    "quorate attest key ann.key --as ann",
  ]).argument("<file>", "an Ed25519 private key, as PEM; made if it does not exist");
  // Create the key first: the connection signs with it.
  command.hook("preAction", ({ args: [file = ""] }) => {
    if (!existsSync(file)) createSigningKey(file);
    command.setOptionValue("signingKey", file);
  });
  return useGroupAsPerson(context, command, async ({ log, call }, file: string, { as }: NamedOptions) => {
    await log.state.statements.addKey(call);
    const publicKey = toBase64Url(readSigningKey(file).publicKey);
    context.result({ name: as, file, publicKey }, [
      `${as} signs with ${file} from now on: set QUORATE_SIGNING_KEY.`,
      `  public key ${publicKey}`,
    ]);
  });
}

function keysCommand(context: CommandContext): Command {
  const command = newCommand("keys", "get the public keys with which others verify certificates", [
    "quorate attest keys --out keys.json",
  ]);
  return useGroup(context, withOut(command), async ({ log, call }, options: OutOptions) => {
    if (saveFile(await log.state.statements.keys(call), options, context))
      context.result({ file: options.out }, [
        `${options.out} has the public keys. Send it to verifiers over a trusted channel.`,
      ]);
  });
}
