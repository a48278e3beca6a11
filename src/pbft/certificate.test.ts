/**
 * Goal: anyone with the group's keys can verify that a command was decided, and no false proof is valid. Method: a real
 * decision, and its certificate with one part changed.
 */
import { describe, expect, test } from "vitest";
import { byzantineQuorum, concatBytes, encodeCommand, MalformedError, type Term } from "../core/index.ts";
import { certify, decodeCertificate, encodeCertificate, signersOf, type Certificate } from "./certificate.ts";
import { groupDigest } from "./statements.ts";
import { cluster, command, group, MessageFactory } from "./test-messages.ts";

const messages = new MessageFactory(4);
const cryptography = messages.secrets.of(messages.names[0]!);
const { members } = messages.secrets;
const context = { group: groupDigest(cryptography, cluster, group, members), members, cryptography };
const { quorum } = byzantineQuorum(4);

const batch = {
  view: 1 as Term,
  time: 5,
  setsClock: true,
  requests: [messages.request(1, "a"), messages.request(2, ["b", "c"]), messages.request(3, "d")],
};
const offset = command("b").length;
/** For the command c. */
const certificate = certify(cryptography, messages.decision(7, batch, [0, 2, 3]), 1, offset);
const signers = (one: Certificate): readonly number[] | undefined => signersOf(context, quorum, one);

describe("a certificate", () => {
  test("B11: names a quorum that committed the batch, and contains only the request in question", () => {
    const back = decodeCertificate(encodeCertificate(certificate));
    expect(back).toEqual(certificate);
    expect(signers(back)).toEqual([0, 2, 3]);
    expect(back.commands.subarray(back.offset)).toEqual(command("c"));
  });

  const [first, ...others] = certificate.commits;
  const changed: Record<string, Partial<Certificate>> = {
    "another number": { sequence: (certificate.sequence + 1) as Certificate["sequence"] },
    "another view": { view: 2 as Term },
    "another time": { batch: { ...certificate.batch, time: 6 } },
    "a clock that was not set": { batch: { ...certificate.batch, setsClock: false } },
    "another command": { commands: concatBytes([command("b"), command("x")]) },
    "a missing request": { requests: certificate.requests.slice(0, 2) },
    "another proposer": { requests: certificate.requests.map((one) => ({ ...one, proposer: 0 })) },
    "too few signers": { commits: others },
    "one signer twice": { commits: [first!, first!, ...others.slice(1)] },
    "a signer that is no member": { commits: [...others, { ...first!, place: 4 }] },
    "another member's signature": { commits: [{ ...first!, place: 1 }, ...others] },
  };
  test.each(Object.entries(changed))("proves nothing with %s", (_, change) => {
    expect(signers({ ...certificate, ...change })).toBeUndefined();
  });

  test("proves no command that is only the payload of another", () => {
    const inner = command("never proposed");
    const commands = encodeCommand({ kind: "command", session: 1, sequence: 1, unsettled: 1 }, inner);
    const bytes = encodeCertificate({ ...certificate, commands, offset: commands.length - inner.length });
    expect(() => decodeCertificate(bytes)).toThrow("inside a command");
  });

  test("proves a whole command, not bytes inside of one", () => {
    for (const within of [1, offset + 1, certificate.commands.length]) {
      const bytes = encodeCertificate({ ...certificate, offset: within });
      expect(() => decodeCertificate(bytes), `${within}`).toThrow(MalformedError);
    }
    expect(() => decodeCertificate(encodeCertificate({ ...certificate, position: 3 }))).toThrow(
      MalformedError,
    );
  });
});
