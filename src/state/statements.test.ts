/** Goal: a name has one current key and one last statement on each matter, also when the table is full. */
import { describe, expect, it } from "vitest";
import { newSigner, nodeVerifier } from "../../test/support/signers.ts";
import { type JsonObject, sign, type SigningKey } from "../attestation/dsse.ts";
import { toBase64Url } from "../core/byte-text.ts";
import { encodeText, limits } from "../core/index.ts";
import { recordQuery } from "./sealed-records.ts";
import { type Explanation, statementParts } from "./statements.ts";
import { TableMachine } from "./table.ts";
import { TestTable, withRowCount } from "./test-table.ts";

const [first, second, third] = [newSigner(), newSigner(), newSigner()];
const subject = { name: "it", sha256: "ab".repeat(32) };
const matter = { name: "safe", sha256: subject.sha256, policy: "ann" };

class Statements extends TestTable {
  constructor(verifierOf = nodeVerifier) {
    super(statementParts, undefined, verifierOf);
  }

  attest(by: string, key: SigningKey, changes: JsonObject = {}): { kind: string; id: string } {
    const predicate = { by, number: 1, says: "safe", verdict: "affirm", ...changes };
    const signed = sign({ subject, type: "statement", predicate }, key);
    return this.call(by, "attest", { name: "safe", signed });
  }

  addKey(by: string, key: SigningKey, type = "key"): void {
    this.call(by, "addKey", { signed: sign({ subject, type, predicate: { by, number: 0 } }, key) });
  }

  revoke(id: string, reason = "wrong"): boolean {
    return this.call("ann", "revoke", { id, reason });
  }

  explain(): Explanation {
    return this.ask("explain", matter);
  }
}

describe("a key", () => {
  it("S47: that is registered last is the only one that signs; what earlier ones signed stays valid", () => {
    const table = new Statements();
    table.addKey("ann", first);
    table.attest("ann", first);
    table.addKey("ann", second);
    table.addKey("ann", second);
    table.restore();
    const ann = [first, second].map(({ publicKey }) => toBase64Url(publicKey));
    expect(table.ask(recordQuery, {})).toEqual({ clients: { ann } });
    expect(table.explain().needed).toBe(0);
    expect(() => table.attest("ann", first, { number: 2 })).toThrow("registered another key");
    expect(() => table.addKey("ann", first)).toThrow("was replaced");
    expect(table.attest("ann", second, { number: 2 }).kind).toBe("stored");
  });

  it("S47: is not registered for a second name, or by something else that it has signed", () => {
    const table = new Statements();
    table.addKey("ann", first);
    expect(() => table.addKey("bob", first)).toThrow("belongs to another name");
    expect(() => table.addKey("bob", second, "statement")).toThrow("does not name a key");
  });

  it("is refused once the name has as many as the limit", () => {
    // Real signatures would take too long.
    const table = new Statements((keys) => ({ ...nodeVerifier(keys), verify: () => true }));
    const add = (at: number) =>
      table.addKey("ann", { publicKey: encodeText(String(at)), sign: () => Uint8Array.of(0) });
    for (let at = 0; at < limits.keysPerNameMax; at++) add(at);
    expect(() => add(limits.keysPerNameMax)).toThrow("keys already");
  });
});

describe("a statement", () => {
  it("S47: is refused under another name than what it says, by which roles are checked", () => {
    expect(() => new Statements().attest("ann", first, { says: "fast" })).toThrow("name is not what");
    const machine = new TableMachine(statementParts);
    expect(machine.namesOf({ name: "attest", argument: { name: "safe" } })).toEqual(["safe"]);
    expect(machine.namesOf({ name: "addKey", argument: {} })).toEqual([]);
  });

  it.each([1, Number.MAX_SAFE_INTEGER])("S48: that no longer counts blocks none with number %i", (number) => {
    const table = new Statements();
    table.attest("ann", first, { number });
    table.addKey("ann", second);
    expect(table.explain().needed).toBe(1);
    expect(table.attest("ann", second).kind).toBe("stored");
    expect(table.explain().needed).toBe(0);
  });

  it("S48: is revoked once, and only by its own id", () => {
    const table = new Statements();
    const old = table.attest("ann", first);
    const { id } = table.attest("ann", first, { number: 2 });
    expect(table.revoke(old.id)).toBe(false);
    const longest = "x".repeat(limits.rejectionCharactersMax);
    expect(() => table.revoke(id, `${longest}x`)).toThrow("a reason has up to");
    expect([table.revoke(id, longest), table.revoke(id)]).toEqual([true, false]);
    expect(table.explain().stands).toMatchObject([{ stands: "revoked", reason: longest }]);
  });

  it("S48: keeps the first two that contradict each other", () => {
    const table = new Statements();
    const answers = ["a", "b", "c"].map((reason) => table.attest("ann", first, { reason }));
    expect(answers.map(({ kind }) => kind)).toEqual(["stored", "contradicts", "contradicts"]);
    expect(answers.map(({ id }) => table.revoke(id))).toEqual([false, false, false]);
    expect(table.ask("words", matter)).toHaveProperty("0.signed.length", 2);
  });

  it("S49: moves the verdict to its entry, as a look does; a repeat does not", () => {
    const table = new Statements();
    table.attest("ann", first);
    table.attest("ann", first);
    expect(table.explain().asOf.index).toBe(1);
    table.call("bob", "look", {});
    expect(table.explain().asOf.index).toBe(3);
  });

  it("is marked if nothing proved its sender's name", () => {
    const table = new Statements();
    table.attest("ann", first);
    expect(table.ask("words", matter)).toHaveProperty("0.unprovenAt", 1);
    table.client = "certificate ann";
    table.attest("ann", first, { number: 2 });
    expect(table.ask("words", matter)).not.toHaveProperty("0.unprovenAt");
  });
});

it("a full table takes nothing new, but lets a name replace its statement and its key", () => {
  const table = new Statements();
  table.addKey("ann", first);
  table.attest("ann", first);
  table.attest("cyd", newSigner());
  withRowCount(limits.statementRowsMax, () => {
    expect(() => table.attest("cyd", third, { number: 2 })).toThrow("statementRowsMax");
    expect(() => table.attest("bob", third)).toThrow("statementRowsMax");
    expect(() => table.addKey("bob", third)).toThrow("statementRowsMax");
    table.addKey("ann", second);
    expect(table.attest("ann", second, { number: 2, verdict: "deny" }).kind).toBe("stored");
  });
});
