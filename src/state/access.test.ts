/**
 * Goal: a command takes effect exactly if its client's role allows it at the command's place in the log. Method: entries are
 * applied by hand; random logs are compared with a plain model, and with a copy that goes on from a snapshot.
 */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { rulesNumberMax, writeRules } from "../core/rules.ts";
import { hex, StateLog, value } from "../../test/support/state-log.ts";
import { ByteWriter, encodeText, limits } from "../core/index.ts";
import { clientIds, deniedStart } from "./access.ts";
import { areaParts } from "./areas.ts";
import { accessMachine, type ClientRole } from "./grants.ts";
import * as state from "./index.ts";
import { withRowCount } from "./test-table.ts";

const { callBytes, mapCommands, mapQuestions, TableMachine } = state;

function machines(): ConstructorParameters<typeof StateLog>[0] {
  return {
    map: state.mapMachine(),
    leases: new TableMachine(state.leaseParts),
    gates: new TableMachine(state.gateParts),
    motions: new TableMachine(state.motionParts),
    queues: new TableMachine(state.queueParts),
    areas: new TableMachine(areaParts),
    counter: state.machineFrom(
      state.defineMachine({ version: 1, initial: () => ({}), commands: { add: () => 1 }, queries: {} }),
    ),
  };
}

type Fate = "denied" | state.Answer["kind"];
type Send = (machine: string, command: Uint8Array, proposer?: string, requestId?: string) => Fate;

class Group {
  readonly log: StateLog;
  readonly admin: Send;

  constructor(rules?: number) {
    this.log = new StateLog(machines(), rules === undefined ? {} : { rules });
    this.admin = this.session(clientIds.agent);
  }

  session(client: string): Send {
    const { log } = this;
    const { index } = state.decodeAnswer(
      log.append("openSession", 1e9 + log.entries.length, 0, encodeText(client)),
    );
    let sequence = 0;
    return (machine, command, proposer = "ann", requestId = "") => {
      sequence += 1;
      const answer = log.command(index, sequence, command, { machine, proposer, requestId });
      return answer.kind === "rejected" && answer.message.startsWith(deniedStart) ? "denied" : answer.kind;
    };
  }

  grant(name: string, role: string, more: object = {}, by: Send = this.admin): Fate {
    return by(accessMachine, callBytes("grant", { name, role, ...more }));
  }

  mayAsk(
    client: string,
    machine: string,
    bytes: Uint8Array,
    kind: "question" | "filter" = "question",
  ): boolean {
    return (
      this.log.state.access.whyReadDenied(client, kind, state.encodeQuestion(machine, bytes)) === undefined
    );
  }
}

const ann = clientIds.certificate("ann");
const put = (key: string): Uint8Array => mapCommands.put(key, value("x"));

describe("commands", () => {
  const names = ["ann", "bob", "@local", "@others"] as const;
  const clients = [
    "local",
    "certificate ann",
    "certificate eve",
    "token 1 ann",
    "token 2 ann",
    "token 3 bob",
  ];
  const step = fc.oneof(
    fc.record({
      name: fc.constantFrom(...names),
      role: fc.constantFrom<ClientRole>("none", "read", "write", "admin"),
      prefix: fc.constantFrom(undefined, "a", "ab"),
      token: fc.constantFrom(undefined, "1", "2", "3"),
    }),
    fc.record({ client: fc.constantFrom(...clients), key: fc.constantFrom("a", "ab", "b") }),
  );

  it("pitfall 74: S36: take effect only with the role that holds at their index, also after a snapshot", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), fc.nat(40), (steps, cut) => {
        const group = new Group();
        const sessions = new Map(clients.map((client) => [client, group.session(client)]));
        const model = new Map<
          string,
          { role: string; prefix: string | undefined; token: string | undefined }
        >();
        const copy = new state.ReplicatedState(machines(), rulesNumberMax);
        for (const [at, each] of steps.entries()) {
          if (at === cut) copy.restore(group.log.state.snapshot());
          if ("role" in each) {
            const { name, role, prefix, token } = each;
            const fate = group.grant(name, role, { prefixes: prefix && [prefix], tokenHash: token });
            const kept = role === "none" ? undefined : (token ?? model.get(name)?.token);
            if (fate === "answered") model.set(name, { role, prefix, token: kept });
            continue;
          }
          const [kind, ...proof] = each.client.split(" ");
          const own = model.get(proof.at(-1) ?? "@local");
          const isProven = own?.token === (kind === "token" ? proof[0] : undefined);
          const others = kind === "certificate" ? model.get("@others") : undefined;
          const { role, prefix = "" } = own ?? others ?? { role: "admin" };
          const may = isProven && ["write", "admin"].includes(role) && each.key.startsWith(prefix);
          expect(sessions.get(each.client)!("map", put(each.key))).toBe(may ? "answered" : "denied");
        }
        for (const entry of group.log.entries.slice(copy.applied)) copy.apply(entry, 0);
        expect(hex(copy.digest())).toBe(hex(group.log.state.digest()));
      }),
    );
  });

  it("S36: of a role with prefixes are denied for other keys, and for machines whose keys are unknown", () => {
    const group = new Group();
    group.grant("ann", "write", { prefixes: ["a/", "b/"] });
    const send = group.session(ann);
    const write = (key: string): state.MapChange => ({ key, value: value("x") });
    const acquire = (name: string): Uint8Array =>
      callBytes("acquire", { name, claim: "c", ttlMs: 1000, waitMs: 0, places: 1 });
    expect([
      send("map", mapCommands.transact([{ key: "a/1", version: 0 }], [write("b/1")])),
      send("leases", acquire("a/lock")),
      send("leases", callBytes("tick", {})),
    ]).toEqual(["answered", "answered", "answered"]);
    expect(
      new Set([
        send("map", mapCommands.transact([{ key: "secret", version: 0 }], [write("a/1")])),
        send("map", mapCommands.transact([], [write("a/2"), { key: "secret" }])),
        send("map", mapCommands.cas("secret", 0, value("x"))),
        send("map", mapCommands.delete("a")),
        send("leases", acquire("lock")),
        send("counter", callBytes("add", { name: "a/1" })),
        send("", state.encodeProposal([1])),
        group.grant("a/1", "admin", {}, send),
      ]),
    ).toEqual(new Set(["denied"]));
  });

  it("S36: of a role with prefixes may not wait for a task outside of them", () => {
    const group = new Group();
    group.grant("ann", "write", { prefixes: ["a/"] });
    const enqueue = (send: Send, name: string, after: readonly number[] = []): Fate =>
      send(
        "queues",
        callBytes("enqueueAfter", { name, value: 1, key: "", delayMs: 0, attemptsMax: 1, after }),
      );
    const send = group.session(ann);
    const ids = ["a/other", "payroll"].map((name) => enqueue(group.admin, name) && group.log.state.applied);
    expect(ids.map((id) => enqueue(send, "a/own", [id]))).toEqual(["answered", "denied"]);
  });

  it("S36: of a reader may only let a machine notice what has expired", () => {
    const group = new Group();
    group.grant("ann", "read", { prefixes: ["a/"] });
    const send = group.session(ann);
    expect([
      send("queues", callBytes("look", { name: "a/q" })),
      send("queues", callBytes("look", { name: "payroll" })),
      send("queues", callBytes("leave", { name: "a/q", worker: "bob" })),
    ]).toEqual(["answered", "denied", "denied"]);
  });

  it("S36: are judged by the roles of a restored snapshot, not by those from before", () => {
    const [ahead, behind] = [new Group(), new Group()];
    const send = behind.session(ann);
    expect(send("map", put("k"))).toBe("answered");
    ahead.session(ann)("map", put("k"));
    ahead.grant("ann", "read");
    const { revision } = behind.log.state.access;
    behind.log.state.restore(ahead.log.state.snapshot());
    expect(send("map", put("k"))).toBe("denied");
    // Agents check their connections again when it rises (S39).
    expect(behind.log.state.access.revision).toBeGreaterThan(revision);
  });

  it("S36: that were denied stay without effect for readers of the log, also after a restore", () => {
    const group = new Group();
    group.grant("ann", "read");
    const send = group.session(ann);
    const first = group.log.state.applied + 1;
    const forged = state.encodeProposal(["forged"]);
    send("", forged);
    group.admin("", forged);
    const copy = new state.ReplicatedState(machines(), rulesNumberMax);
    copy.restore(group.log.state.snapshot());
    expect([copy.tookEffect(first), copy.tookEffect(first + 1), copy.access.readableFrom]).toEqual([
      false,
      true,
      1,
    ]);
    for (let count = 0; count < limits.denialsMax; count++) send("", forged);
    expect(group.log.state.access.readableFrom).toBe(first + 1);
    expect(group.log.state.access.wasDenied(first)).toBe(false);
  });

  it("S36: that were denied are no decision as an early, repeated or late copy either", () => {
    const group = new Group();
    group.grant("ann", "read");
    group.session(ann);
    const { log } = group;
    const session = log.state.applied;
    const send = (sequence: number): number => {
      log.command(session, sequence, state.encodeProposal(["denied"]), { machine: "" });
      return log.state.applied;
    };
    const indices = [2, 1, 1].map(send);
    log.close(session);
    indices.push(send(1));
    const copy = new state.ReplicatedState(machines(), rulesNumberMax);
    copy.restore(log.state.snapshot());
    expect(indices.filter((index) => copy.tookEffect(index))).toEqual([]);
    // Agents ask this before they give a certificate.
    expect(indices.filter((index) => !log.state.access.wasDenied(index))).toEqual([]);
  });

  it("that are allowed count as no denial when they are early or repeated", () => {
    const group = new Group();
    group.grant("ann", "write");
    group.session(ann);
    const { log } = group;
    const session = log.state.applied;
    for (const sequence of [2, 1, 1]) {
      log.command(session, sequence, state.encodeProposal(["allowed"]), { machine: "" });
      expect(log.state.access.wasDenied(log.state.applied)).toBe(false);
    }
  });

  it("S36: that are refused neither use up a request id nor learn its answer", () => {
    const group = new Group();
    group.grant("ann", "read");
    const send = group.session(ann);
    expect(send("map", put("k"), "ann", "id")).toBe("denied");
    expect(group.admin("map", put("k"), "ann", "id")).toBe("answered");
    expect(send("map", put("k"), "ann", "id")).toBe("denied");
  });

  it.each([
    ["gates", callBytes("approve", { name: "g", hash: "h" })],
    ["motions", callBytes("cast", { name: "m", ballot: { choice: "yes" } })],
  ])("S36: count in %s only for the proven name", (machine, command) => {
    const group = new Group();
    const [proven, local] = [group.session(ann), group.session(clientIds.local)];
    expect([proven(machine, command, "ann"), proven(machine, command, "bob")]).toEqual([
      "answered",
      "denied",
    ]);
    expect(local(machine, command, "bob")).toBe("answered");
    group.grant("@local", "write");
    expect(local(machine, command, "bob")).toBe("denied");
  });
});

describe("questions and watches", () => {
  it("S39: of a role with prefixes see nothing outside of them", () => {
    const group = new Group();
    group.grant("ann", "read", { prefixes: ["a/"] });
    const range = (from: string, to?: string): Uint8Array =>
      mapQuestions.range({ kind: "between", from, ...(to !== undefined && { to }) });
    const allowed = [
      group.mayAsk(ann, "map", mapQuestions.get("a/1")),
      group.mayAsk(ann, "map", mapQuestions.range({ kind: "prefix", prefix: "a/" })),
      group.mayAsk(ann, "map", range("a/1", "a/9")),
      group.mayAsk(ann, "map", range("a/1", "a/1")),
      group.mayAsk(ann, "map", encodeText("a/"), "filter"),
      group.mayAsk(ann, "leases", encodeText("a/"), "filter"),
      group.mayAsk(ann, accessMachine, callBytes("me", {})),
      group.mayAsk(ann, "queues", callBytes("get", { name: "a/q" })),
      group.mayAsk(ann, "", new Uint8Array(0)),
    ];
    const denied = [
      group.mayAsk(ann, "map", mapQuestions.get("b")),
      group.mayAsk(ann, "map", mapQuestions.range({ kind: "prefix", prefix: "a" })),
      group.mayAsk(ann, "map", range("a/1", "b")),
      group.mayAsk(ann, "map", range("a/1")),
      group.mayAsk(ann, "map", mapQuestions.size()),
      group.mayAsk(ann, "map", encodeText("a"), "filter"),
      group.mayAsk(ann, "map", Uint8Array.of(0xff)),
      ...["list", "unfinished", "rules"].map((query) =>
        group.mayAsk(ann, "gates", callBytes(query, { name: "a/" })),
      ),
      group.mayAsk(ann, "queues", callBytes("backlog", { name: "a/" })),
      group.mayAsk(ann, accessMachine, callBytes("get", { name: "a/" })),
      group.mayAsk(ann, "", encodeText("a/request")),
      group.mayAsk(ann, "counter", callBytes("get", { name: "a/" })),
      group.mayAsk(ann, "counter", encodeText("a/"), "filter"),
      group.mayAsk(ann, "areas", encodeText("a/"), "filter"),
      group.mayAsk(ann, "unknown", encodeText("a/")),
      group.mayAsk(ann, "", new Uint8Array(0), "filter"),
    ];
    expect([allowed.indexOf(false), denied.indexOf(true)]).toEqual([-1, -1]);
  });
});

describe("sessions", () => {
  it("S37: whose client is unknown end with the first grant", () => {
    const group = new Group();
    const send = group.session("");
    expect(send("map", put("k"))).toBe("answered");
    group.grant("ann", "none");
    expect(send("map", put("k"))).toBe("sessionExpired");
  });

  it("S37: have no known client if its id is longer than the limit", () => {
    const group = new Group();
    group.grant("ann", "read");
    const fateAt = (length: number): Fate => group.session(ann.padEnd(length, "n"))("map", put("k"));
    expect([0, 1].map((more) => fateAt(limits.clientIdBytesMax + more))).toEqual([
      "answered",
      "sessionExpired",
    ]);
  });

  it("S9: differ in the digest by their clients, except under the first rules", () => {
    const digestWith = (client: string, rules: number): string => {
      const group = new Group(rules);
      group.session(client);
      return hex(group.log.state.digest());
    };
    expect(digestWith(ann, 2)).not.toBe(digestWith(clientIds.local, 2));
    expect(digestWith(ann, 1)).toBe(digestWith("", 1));
  });
});

describe("grants", () => {
  it("S38: never take the role of the admin who sends them", () => {
    const group = new Group();
    const [local, proven] = [group.session(clientIds.local), group.session(ann)];
    expect([
      group.grant("@local", "read", {}, local),
      group.grant("@others", "none", {}, proven),
      group.grant("ann", "write", {}, proven),
      group.grant("ann", "admin", { tokenHash: "1" }, proven),
    ]).toEqual(["denied", "denied", "denied", "denied"]);
    expect([
      group.grant("ann", "admin", {}, proven),
      group.grant("@others", "none", {}, proven),
      group.grant("@local", "read", {}, proven),
    ]).toEqual(["answered", "answered", "answered"]);
  });

  it.each<[string, string, object]>([
    ["ann", "root", {}],
    ["ann", "admin", { prefixes: ["a"] }],
    ["ann", "read", { prefixes: [] }],
    ["ann", "read", { prefixes: [""] }],
    ["ann", "read", { prefixes: Array.from("a".repeat(limits.grantPrefixesMax + 1)) }],
    ["ann", "none", { tokenHash: "2" }],
    ["ann", "read", { tokenHash: "1" }],
    ["@locals", "read", {}],
    ["@local", "read", { tokenHash: "2" }],
  ])("are rejected for %s as %s with %j", (name, role, more) => {
    const group = new Group();
    group.grant("bob", "read", { tokenHash: "1" });
    expect(group.grant(name, role, more)).toBe("rejected");
  });

  it("of new names are rejected in a full table, but roles can still be lowered and revoked", () => {
    const group = new Group();
    expect(withRowCount(limits.grantRowsMax - 1, () => group.grant("ann", "write"))).toBe("answered");
    withRowCount(limits.grantRowsMax, () => {
      expect(group.grant("bob", "read")).toBe("rejected");
      const fates = [group.grant("ann", "read"), group.grant("bob", "none"), group.grant("@others", "read")];
      expect(fates).toEqual(["answered", "answered", "answered"]);
    });
  });

  it("S36: of @local do not count for a certificate with that name", () => {
    const group = new Group();
    group.grant("@local", "admin");
    group.grant("@others", "read");
    expect(group.session(clientIds.certificate("@local"))("map", put("k"))).toBe("denied");
  });

  it("forget a token that was replaced or revoked", () => {
    const group = new Group();
    const owners = (): unknown[] => ["1", "2"].map((hash) => group.log.state.access.ownerOf(hash));
    group.grant("ann", "read", { tokenHash: "1" });
    group.grant("ann", "write", { tokenHash: "2" });
    expect(owners()).toEqual([undefined, "ann"]);
    group.grant("ann", "none");
    expect(owners()).toEqual([undefined, undefined]);
  });

  it("know each token as soon as it is granted, however many there are", () => {
    const group = new Group();
    group.grant("ann", "read");
    const { access } = group.log.state;
    for (let at = 0; at < 300; at++) {
      expect(access.ownerOf(`hash ${at}`)).toBeUndefined();
      group.grant(`name${at + 1000}`, "read", { tokenHash: `hash ${at}` });
      expect(access.ownerOf(`hash ${at}`)).toBe(`name${at + 1000}`);
    }
  });
});

describe("rules of gates", () => {
  it("S43: only admins change them, or forget a gate that they cover", () => {
    const group = new Group();
    group.grant("ann", "write");
    const hers = group.session(ann);
    const rule = { name: "refund:*", approvers: ["bob"], needed: 1 };
    const calls = [
      callBytes("setRule", rule),
      callBytes("forget", { name: "refund:1" }),
      callBytes("removeRule", rule),
    ];
    for (const call of calls)
      expect([hers("gates", call), group.admin("gates", call)]).toEqual(["denied", "answered"]);
    expect(hers("gates", calls[1]!)).toBe("answered");
    group.admin("gates", calls[0]!);
    expect(hers("gates", callBytes("withdraw", { name: "refund:1", claim: "c" }))).toBe("answered");
    expect(hers("gates", callBytes("refuse", { name: "refund:1", reason: "no" }), "bob")).toBe("denied");
  });
});

describe("a login", () => {
  const invite = (name: string): Uint8Array => callBytes("invite", { name, codeHash: "code" });
  const signIn = (tokenHash: string): Uint8Array =>
    callBytes("signIn", { name: "ann", codeHash: "code", tokenHash });
  const roleOf = (group: Group, hash: string): string =>
    group.log.state.access.rightsOf(clientIds.token(hash, "ann")).role;

  it("S46: is made only by an admin or the name's own client, and used only by an agent", () => {
    const group = new Group();
    for (const name of ["ann", "bob"]) group.grant(name, "read");
    const hers = group.session(ann);
    expect([hers(accessMachine, invite("bob")), hers(accessMachine, invite("ann"))]).toEqual([
      "denied",
      "answered",
    ]);
    expect(group.admin(accessMachine, invite("eve"))).toBe("rejected");
    expect([hers, group.session(clientIds.local)].map((send) => send(accessMachine, signIn("1")))).toEqual([
      "denied",
      "rejected",
    ]);
    expect(group.log.state.access.rightsOf(clientIds.stranger).role).toBe("none");
  });

  it("S46: is not made for a stand-in of many clients, nor with a token that was replaced", () => {
    const group = new Group();
    group.grant("@others", "read");
    expect(group.admin(accessMachine, invite("@others"))).toBe("rejected");
    for (const tokenHash of ["old", "new"]) group.grant("ann", "read", { tokenHash });
    const [stale, current] = [group.session("token old ann"), group.session("token new ann")];
    for (const call of [invite("ann"), callBytes("signOutAll", { name: "ann" })])
      expect([stale(accessMachine, call), current(accessMachine, call)]).toEqual(["denied", "answered"]);
  });

  it("S46: needs the newest code, which a sign-out of all revokes", () => {
    const group = new Group();
    group.grant("ann", "write");
    group.admin(accessMachine, invite("ann"));
    group.admin(accessMachine, callBytes("invite", { name: "ann", codeHash: "newer" }));
    group.admin(accessMachine, signIn("replaced"));
    expect(roleOf(group, "replaced")).toBe("none");
    group.admin(accessMachine, invite("ann"));
    group.admin(accessMachine, callBytes("signOutAll", { name: "ann" }));
    group.admin(accessMachine, signIn("revoked"));
    expect(roleOf(group, "revoked")).toBe("none");
  });

  it("S46: works once, within five minutes", () => {
    const group = new Group();
    group.grant("ann", "write");
    group.admin(accessMachine, invite("ann"));
    for (const hash of ["first", "second"]) group.admin(accessMachine, signIn(hash));
    group.admin(accessMachine, invite("ann"));
    group.log.timeMs += 300_000;
    group.admin(accessMachine, signIn("late"));
    expect(["first", "second", "late"].map((hash) => roleOf(group, hash))).toEqual(["write", "none", "none"]);
  });

  it("S46: ends with a sign-out, a revocation, a new token, or too many newer ones", () => {
    const group = new Group();
    const add = (hash: string): void =>
      [invite("ann"), signIn(hash)].forEach((call) => group.admin(accessMachine, call));
    const ends = [
      () => group.admin(accessMachine, callBytes("signOut", { tokenHash: "phone" })),
      () => [group.grant("ann", "none"), group.grant("ann", "write")],
      () => group.admin(accessMachine, callBytes("signOutAll", { name: "ann" })),
      () => group.grant("ann", "write", { tokenHash: "new" }),
      () => Array.from({ length: limits.browsersPerNameMax }, (_, at) => add(String(at))),
    ];
    for (const end of ends) {
      group.grant("ann", "write");
      add("phone");
      group.grant("ann", "read");
      expect(roleOf(group, "phone")).toBe("read");
      end();
      expect(roleOf(group, "phone")).toBe("none");
    }
  });
});

it("a denial under rules without roles leaves new sessions usable", () => {
  const group = new Group();
  const write = mapCommands.put("k", encodeText("1"));
  const stranger = group.session("token x y");
  const payload = new ByteWriter();
  writeRules(payload, {
    number: 2,
    kinds: new Map([["map", group.log.state.rules.known.kinds.get("map")!.newest]]),
  });
  group.log.append("rules", 0, 0, payload.finish());
  expect([stranger("map", write), group.session(clientIds.agent)("map", write)]).toEqual([
    "denied",
    "answered",
  ]);
});
