/** Goal: an agent signs only what its group's file of keys can verify. Method: we hand it the answer to a record query. */
import { expect, test } from "vitest";
import { encodeJson } from "../../core/json.ts";
import { newSigner } from "../../platform/cryptography.ts";
import { stockMachines } from "../../platform/stock-machines.ts";
import { decodeAnswer, encodeAnswer } from "../../state/answers.ts";
import { callBytes } from "../../state/calls.ts";
import { encodeQuestion } from "../../state/envelope.ts";
import { recordQuery } from "../../state/sealed-records.ts";
import { sealed } from "./seals.ts";

test("a voter signs a record, and a learner refuses", () => {
  const [voter, learner] = [newSigner(), newSigner()];
  const members = () => [["a", voter.publicKey] as const];
  const group = {
    cluster: new Uint8Array(16),
    group: "main",
    mechanism: "raft",
    machines: stockMachines(),
    members,
  };
  const question = encodeQuestion("gates", callBytes(recordQuery, { name: "pay" }));
  const record = { subject: { name: "pay", sha256: "ab".repeat(32) }, type: "receipt", predicate: {} };
  const answer = encodeAnswer("answered", 7, encodeJson({ record }));
  const kinds = [voter, learner].map(
    (signer) => decodeAnswer(sealed({ ...group, signer }, question, answer)).kind,
  );
  expect(kinds).toEqual(["answered", "rejected"]);
});
