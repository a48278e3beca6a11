/** `quorate gates rule`: sets, lists and removes the rules of gates. */
import { type Command, Option } from "commander";

import { type CertificateRule, type GateRule, isSameRule } from "../../state/gate-rules.ts";
import { localClients, otherCertificates } from "../../state/grants.ts";
import { changeGrants } from "../change-grants.ts";
import { openLog, type OpenLog, rightsIn, useGroup } from "../connection.ts";
import type { CommandContext } from "../context.ts";
import { refusal, usageFailure } from "../failure.ts";
import { type ConnectionOptions, newCommand, single, wholeNumber } from "../options.ts";
import { agentPlaces } from "../places.ts";
import { shownText } from "../input/values.ts";
import { policyText } from "../../attestation/policy.ts";
import { checkPolicy } from "../../faces/statement-face.ts";

interface RuleOptions extends ConnectionOptions {
  readonly of?: readonly string[];
  readonly needs?: number;
  readonly remove?: true;
  readonly says?: string;
  readonly policy?: string;
}

export function ruleCommand(context: CommandContext): Command {
  const names = (text: string, before: readonly string[] = []): readonly string[] => [
    ...before,
    ...text
      .split(/[,;]/)
      .map((name) => name.trim())
      .filter((name) => name !== ""),
  ];
  const command = newCommand("rule", "say who must approve some actions, whatever their callers say", [
    "quorate gates rule 'refund:*' --needs 1 --of ann,bob",
    "quorate gates rule 'release:*' --says clean --policy '2 of clamav, yara, ann'",
    "quorate gates rule 'refund:*' --remove",
    "quorate gates rule                  # lists them",
  ])
    .argument("[gates]", "a gate's name, or the beginning of names and a *; the longest that fits counts")
    .option("--of <names>", "the approvers, with commas between them", names)
    .option("--needs <count>", "how many of them must approve (default: all)", wholeNumber(1))
    .addOption(
      new Option(
        "--policy <policy>",
        "instead of approvals: whose statements on the hash in the arguments are enough",
      )
        .argParser(single)
        .conflicts(["of", "needs"]),
    )
    .option("--says <text>", "with --policy: what those must affirm", single)
    .addOption(new Option("--remove", "remove the rule").conflicts(["of", "needs", "policy"]))
    .addHelpText(
      "after",
      "\nThe first rule takes the role admin from clients without a token or certificate, signs all browsers out,\nand prints a token for you if you have no proven name.",
    );
  return useGroup(context, command, async (group, gates: string | undefined, options: RuleOptions) => {
    const { log, call } = group;
    const approvers = [...new Set(options.of)];
    const { needs: needed = approvers.length, remove, says, policy } = options;
    if (gates === undefined && (approvers.length + needed > 0 || remove || policy || says))
      throw usageFailure("Say for which gates.", "Like this: quorate gates rule 'refund:*' --of ann,bob");
    if (gates === undefined) {
      const rules = await log.state.gates.rules(call);
      return context.result({ rules }, rules.length === 0 ? ["There are no rules."] : rules.map(ruleLine));
    }
    if (remove) {
      if (!(await log.state.gates.removeRule(gates, call)))
        throw refusal("NO_SUCH_RULE", `There is no rule ${shownText(gates)}.`, "See: quorate gates rule");
      return context.result({ gates, removed: true }, [`The rule ${shownText(gates)} is removed.`]);
    }
    if (/[:/-]$/.test(gates))
      context.note(`This covers only the gate ${shownText(gates)} itself. For all that begin so, add a *.`);
    if ((says === undefined) !== (policy === undefined))
      throw usageFailure("--says and --policy go together.", "Give both.");
    if (says !== undefined)
      return setRule({ gates, says, policy: checkPolicy(policy) }, group, options, context);
    if (needed > approvers.length && approvers.length > 0)
      throw usageFailure(
        `${needed} can't approve: there are only ${approvers.length}.`,
        "Name more with --of, or lower --needs.",
      );
    if (approvers.length === 0) throw usageFailure("Say who approves.", "Like this: --of ann,bob");
    return setRule({ gates, approvers, needed }, group, options, context);
  });
}

function ruleLine(rule: GateRule | CertificateRule): string {
  if ("policy" in rule)
    return `${shownText(rule.gates)} needs ${shownText(policyText(rule.policy))} to affirm ${shownText(rule.says)}`;
  const { gates, approvers, needed } = rule;
  return `${shownText(gates)} needs ${needed} of ${approvers.map(shownText).join(", ")}`;
}

/** The first rule also demotes local clients: as admins, they could approve under any name. */
async function setRule(
  rule: GateRule | CertificateRule,
  group: OpenLog,
  options: RuleOptions,
  context: CommandContext,
): Promise<void> {
  const { log, call } = group;
  const before = await log.state.gates.rules(call);
  await log.state.gates.setRule(rule, call);
  const grants = await log.access.list(call);
  const isAdmin = (name: string): boolean =>
    (grants.find((grant) => grant.name === name)?.role ?? "admin") === "admin";
  if (isAdmin(otherCertificates) && agentPlaces(options)[0]?.credentials !== undefined)
    context.note(
      `Certificates without a role of their own are admins. To change that: quorate access grant ${otherCertificates} --role write`,
    );
  if (!isAdmin(localClients)) return context.result(rule, [ruleLine(rule)]);
  const isProven = (await rightsIn(group)).name !== undefined;
  // This may repeat a first rule that was cut short before the demotion.
  const isRepeat =
    before.every((one) => one.gates === rule.gates && isSameRule(one, rule)) &&
    grants.every(({ name }) => name !== localClients);
  if (before.length > 0 && !isRepeat) {
    context.note(
      `Clients without a token are admins, and their names are taken at their word: see quorate access.`,
    );
    return context.result(rule, [ruleLine(rule)]);
  }
  const withTokens = grants
    .filter(({ tokenHash }) => tokenHash !== undefined)
    .map((grant) => shownText(grant.name));
  if (withTokens.length > 0)
    context.note(`Check that you know who has the tokens of ${withTokens.join(", ")}.`);
  const { name, token } = isProven ? {} : await newAdmin(group);
  const lines = [ruleLine(rule), "From now on, clients without a token or certificate have the role write."];
  const handedOver = [
    `QUORATE_ACCESS_TOKEN=${token}`,
    `This is the token of ${name}, shown only once. Keep it where your bots can't read it.`,
    "With it, let people in: quorate login NAME, or quorate access token NAME --role write",
  ];
  // Print the token before the demotion, because this command may die. It comes first, because `head` silently drops later lines.
  await context.deliver(
    { ...rule, ...(token !== undefined && { admin: { name, token } }) },
    token === undefined ? lines : [...handedOver, ...lines],
    "The rule is set, but the result could not be printed. So clients without a token are still admins.",
  );
  await using admin = await openLog({ ...options, ...(token !== undefined && { token }) }, context);
  // Ctrl-C must not stop us halfway: a repeat would find nothing to do.
  const toTheEnd = { ...call, signal: undefined };
  const { access } = admin.log;
  await changeGrants({ log: admin.log, call: toTheEnd }, async (grantOf) => {
    const expected = grantOf(localClients);
    // Another admin may have given them a lower role meanwhile.
    if ((expected?.role ?? "admin") === "admin")
      await access.grant(localClients, "write", { ...toTheEnd, expected });
  });
  // Until now, any program on the machine could sign in under any name.
  for (const grant of await access.list(toTheEnd)) await access.signOut(grant.name, toTheEnd);
}

/** Makes a token under a name that nobody has. */
async function newAdmin(group: OpenLog): Promise<{ readonly name: string; readonly token: string }> {
  return changeGrants(group, async (grantOf) => {
    let name = "admin";
    for (let number = 2; grantOf(name) !== null; number++) name = `admin-${number}`;
    return { name, token: await group.log.access.newToken(name, "admin", { ...group.call, expected: null }) };
  });
}
