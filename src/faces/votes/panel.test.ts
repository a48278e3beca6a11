/** Goal: a panel comes to what its voters say, whatever they do wrong, and asks no more of them than it needs. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { collectGarbage } from "../../../test/support/collect-garbage.ts";
import { createPanel, type PanelOptions, type Voter } from "./panel.ts";

const choices = ["merge", "reject"];
const says =
  (answer: string): Voter =>
  async () =>
    answer;

describe("a panel", () => {
  it("keeps nothing of a question, even if a voter leaves a listener on its signal", async () => {
    let given: WeakRef<AbortSignal> | undefined;
    const a: Voter = async ({ signal }) => {
      signal.addEventListener("abort", () => {});
      given = new WeakRef(signal);
      return "merge";
    };
    const { signal } = new AbortController();
    await createPanel({ choices, voters: { a } }).ask("Merge 17?", { signal });
    await new Promise(setImmediate);
    collectGarbage();
    expect([given!.deref(), signal.aborted]).toEqual([undefined, false]);
  });

  it("takes neither a text for a list of choices, nor a long run of blanks, for a ballot", async () => {
    const voters = { a: async () => ({ choices: "merge" }) as never, b: says(`a${"\n".repeat(500_000)}b`) };
    const { tally } = await createPanel({ choices, voters, rule: "approval", quorum: 1 }).ask("Merge 17?");
    expect(Object.values(tally).filter((weight) => weight > 0)).toEqual([]);
    expect(() => createPanel({ choices: [1, 2] as never, voters })).toThrow("not a text");
  });

  it("asks only as many as are needed, and says who that was", async () => {
    const voters = {
      a: says("merge"),
      b: says("merge"),
      c: says("merge"),
      d: says("reject"),
      e: says("reject"),
    };
    const outcome = await createPanel({ choices, voters }).ask("Merge 17?");
    expect(outcome).toMatchObject({
      kind: "chosen",
      choice: "merge",
      asked: ["a", "b", "c"],
      saved: 2,
      missing: ["d", "e"],
    });
  });

  it("asks further ones when the first disagree", async () => {
    const voters = {
      a: says("merge"),
      b: says("reject"),
      c: says("reject"),
      d: says("reject"),
      e: says("merge"),
    };
    const outcome = await createPanel({ choices, voters }).ask("Merge 17?");
    expect(outcome).toMatchObject({ choice: "reject", asked: ["a", "b", "c", "d"] });
  });

  it.each([
    ["Merge.", "merge"],
    ['"merge"', "merge"],
    ["**REJECT**", "reject"],
  ])("understands %s", async (answer, choice) => {
    expect(await createPanel({ choices, voters: { a: says(answer) } }).ask("?")).toMatchObject({ choice });
  });

  it("does not guess between choices that differ in signs alone", async () => {
    const vote = async (answer: string) =>
      createPanel({ choices: ["+1", "-1"], voters: { a: says(answer) } }).ask("?");
    expect(await vote("-1")).toMatchObject({ choice: "-1" });
    expect(await vote("-1.")).toMatchObject({ choice: "-1" });
    expect(await vote("1")).toMatchObject({ abstained: 1 });
  });

  it("takes what is late, unreadable or thrown as an abstention with a reason", async () => {
    const voters: PanelOptions["voters"] = {
      late: async () => new Promise(() => {}),
      vague: says("I would not merge"),
      broken: () => {
        throw new Error("no such model");
      },
      wrong: async () => ({ choice: "maybe" }),
      fine: says("merge"),
    };
    const outcome = await createPanel({ choices, voters, quorum: 1, voterTimeoutMs: 20 }).ask("Merge 17?");
    expect(outcome).toMatchObject({ choice: "merge", cast: 1, abstained: 4 });
    expect(outcome.reasons).toEqual({
      late: "no answer in time",
      vague: 'the answer is "I would not merge", which is none of the choices',
      broken: "no such model",
      wrong: "maybe is none of the choices: merge, reject",
    });
  });

  it("waits for a voter while another blocks the process beyond the time limit", async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    const voters: PanelOptions["voters"] = {
      model: async () => nextTurn("reject"),
      tests: () => {
        // After `execSync`, Node runs overdue timers before it reads the model's answer.
        vi.runOnlyPendingTimers();
        return "reject";
      },
    };
    const outcome = await createPanel({ choices, voters }).ask("Merge 17?");
    expect(outcome).toMatchObject({ choice: "reject", cast: 2, abstained: 0 });
  });

  it("shows each voter the choices in an order of its own, and the same each time", async () => {
    const orders = new Map<string, Set<string>>();
    const records =
      (name: string): Voter =>
      ({ choices: shown }) => {
        orders.set(name, (orders.get(name) ?? new Set()).add(shown.join()));
        return "merge";
      };
    const names = Array.from({ length: 20 }, (_, at) => `v${at}`);
    const voters = Object.fromEntries(names.map((name) => [name, records(name)]));
    const panel = createPanel({ choices, voters, rule: "unanimity" });
    await panel.ask("Merge 17?");
    await panel.ask("Merge 17?");
    expect([...orders.values()].every((seen) => seen.size === 1)).toBe(true);
    expect(new Set([...orders.values()].flatMap((seen) => [...seen]))).toEqual(
      new Set(["merge,reject", "reject,merge"]),
    );
  });

  it("asks somebody else if it comes to no outcome, and says so", async () => {
    const voters = { a: says("merge"), b: says("reject") };
    const ask = async (otherwise?: Voter) => createPanel({ choices, voters, otherwise }).ask("Merge 17?");
    expect(await ask()).toMatchObject({ kind: "undecided", why: "tie", isOtherwise: false });
    expect(await ask(says("reject"))).toMatchObject({
      choice: "reject",
      isOtherwise: true,
      tally: { merge: 1 },
    });
    expect(await ask(says("dunno"))).toMatchObject({ kind: "undecided", isOtherwise: false });
  });

  it.each([
    [["merge", "reject"], ' **"Merge".**\n', "merge"],
    [["merge", "reject"], "- „merge“!", "merge"],
    [["C", "C++"], "c++.", "C++"],
    [["👍", "reject"], "👍", "👍"],
    [["merge", "reject"], "❌ merge", undefined],
    [["👍", "reject"], "👎", undefined],
    [["?", "reject"], "...", undefined],
    [["👍", "reject"], "", undefined],
    [["0", "1"], "-1", undefined],
    [["0", "1"], ".1", undefined],
    [["1", "0", "-1"], "- 1", undefined],
    [["5", "10"], "> 5", undefined],
    [["> 100 ms", "<= 100 ms"], "100 ms", undefined],
    [["> limit", "<= limit"], "limit", undefined],
    [["> 100 ms", "<= 100 ms"], "**> 100 MS**", "> 100 ms"],
    [["v1", "v2"], "> - v2", "v2"],
    [["C", "Go"], "C#", undefined],
    [["yes", "yes?"], "Yes", undefined],
  ])("with the choices %j, takes the answer %j for %j", async (offered, answer, choice) => {
    const outcome = await createPanel({ choices: offered, voters: { a: says(answer) } }).ask("?");
    expect(outcome).toMatchObject(choice === undefined ? { abstained: 1 } : { choice });
  });

  it("reads a ballot by the fields that are set", async () => {
    const vote = async (ballot: object) =>
      createPanel({ choices, voters: { a: (() => ballot) as Voter } }).ask("?");
    expect(await vote({ choice: "reject", abstain: false })).toMatchObject({ choice: "reject" });
    for (const ballot of [{ answer: "reject" }, { choice: undefined }, { abstain: false }]) {
      const { cast, reasons } = await vote(ballot);
      expect([cast, reasons["a"]]).toEqual([0, expect.stringContaining("not a ballot")]);
    }
  });

  it.each([
    ["schulze", { ranking: ["reject", undefined] }],
    ["schulze", { ranking: [["reject", undefined]] }],
    ["schulze", { ranking: [] }],
    ["approval", { choices: [undefined] }],
    ["majority", { choice: "reject", abstain: "false" }],
  ] as const)("under %s, takes %o for a failure of its voter", async (rule, ballot) => {
    const voters = { a: () => ballot as never, b: says("merge") };
    const outcome = await createPanel({ choices, voters, rule, quorum: 2 }).ask("?");
    expect([outcome.kind, outcome.cast, Object.keys(outcome.reasons)]).toEqual(["undecided", 1, ["a"]]);
  });

  it("does not count voters that fail towards a quorum that the caller set", async () => {
    const [yes, fails] = [says("merge"), says("Reject: this deletes the database.")];
    const abstains: Voter = () => ({ abstain: true });
    const vote = async (voters: PanelOptions["voters"], more?: Partial<PanelOptions>) =>
      createPanel({ choices, voters, rule: "unanimity", quorum: 3, ...more }).ask("?");
    const failing = { a: yes, b: fails, c: fails };
    expect(await vote(failing)).toMatchObject({ kind: "undecided", why: "quorum", abstained: 2 });
    expect(await vote(failing, { otherwise: says("reject") })).toMatchObject({ choice: "reject" });
    expect(await vote({ a: yes, b: abstains, c: abstains })).toMatchObject({ choice: "merge" });
    // It asks further voters for as long as they can reach the quorum.
    const spare = { a: fails, b: yes, c: yes, d: yes };
    expect(await vote(spare, { rule: "majority" })).toMatchObject({ choice: "merge", saved: 0 });
    expect(await vote({ ...spare, b: fails }, { rule: "majority" })).toMatchObject({
      why: "quorum",
      saved: 1,
    });
    expect(await vote(spare, { weights: { a: 2 }, quorum: 4 })).toMatchObject({ why: "quorum" });
  });

  it.each(["majority", "unanimity"] as const)(
    "under %s, lets no voter decide alone because the others fail",
    async (rule) => {
      const fails: Voter = async () => Promise.reject(new Error("the server is down"));
      const vote = async (b: Voter) =>
        createPanel({ choices, voters: { a: says("merge"), b, c: fails }, rule }).ask("?");
      expect(await vote(fails)).toMatchObject({ kind: "undecided", why: "quorum" });
      expect(await vote(says("merge"))).toMatchObject({ choice: "merge" });
    },
  );

  it("counts weights", async () => {
    const voters = { a: says("reject"), b: says("merge"), c: says("merge") };
    const outcome = await createPanel({ choices, voters, weights: { a: 3 } }).ask("?");
    expect(outcome).toMatchObject({ choice: "reject", asked: ["a"] });
  });

  it("asks nobody if the call is aborted already", async () => {
    const a = vi.fn<Voter>();
    const asking = createPanel({ choices, voters: { a } }).ask("?", { signal: AbortSignal.abort() });
    await expect(asking).rejects.toMatchObject({ code: "ABORTED" });
    expect(a).not.toHaveBeenCalled();
  });

  it("ends when the call is aborted", async () => {
    const panel = createPanel({ choices, voters: { a: async () => new Promise(() => {}) } });
    await expect(panel.ask("?", { signal: AbortSignal.timeout(10) })).rejects.toMatchObject({
      code: "ABORTED",
    });
  });

  it.each([
    [{ voters: {} }, "a vote needs at least one voter"],
    [{ choices: ["merge"] }, "a vote needs at least two choices"],
    [{ voters: { a: "merge" } }, 'The voter a is "merge"'],
    [{ otherwise: null }, "The voter otherwise is null"],
    [{ weights: { b: 3 } }, 'There is a weight for "b", which is not a voter'],
    [{ voterTimeoutMs: -1 }, "voterTimeoutMs is -1"],
    [{ rule: "unanimous" }, "the rule is none of"],
    [{ rule: "2/3" }, "{ atLeast: [2, 3] }"],
    [{ rule: 0.66 }, "the rule is none of"],
    [{ chioces: [] }, "There is no option"],
  ])("is refused with %j", (changes, message) => {
    const options = { choices, voters: { a: says("merge") }, ...changes } as unknown as PanelOptions;
    expect(() => createPanel(options)).toThrow(message);
  });
});

it("a panel keeps its own copy of the choices, and refuses a question that is no text", async () => {
  const given = [...choices];
  const own = createPanel({ choices: given, voters: { ann: async () => "merge" } });
  given.length = 0;
  expect(await own.ask("Merge?")).toMatchObject({ choice: "merge" });
  await expect(own.ask(Promise.resolve("Merge?") as never)).rejects.toMatchObject({ code: "BAD_OPTION" });
});
