/**
 * Locks with two holders, actions that run twice and lost tasks, only for `npm run mutants`. Sources of bugs in other systems: Jepsen's reports
 * on Hazelcast 3.8.3 (2017) and etcd 3.4.3 (2020); Kleppmann, "How to do distributed locking" (2016), on Redis.
 */

/** @type {readonly import("../bugs.mjs").Mutant[]} */
export const holderBugs = [
  {
    pitfall: 11,
    bug: "a ballot after the close counts",
    file: "src/state/motions.ts",
    text: 'if (row.isClosed) return { kind: "closed" } satisfies CastAnswer;',
    becomes: "",
  },
  {
    pitfall: 11,
    bug: "a later ballot does not replace the earlier one",
    file: "src/state/motions.ts",
    text: "row.ballots.filter((other) => other.voter !== voter)",
    becomes: "row.ballots",
  },
  {
    pitfall: 11,
    bug: "a folder does not hold the files in it",
    file: "src/state/area-names.ts",
    text: "return holds(one, other) || holds(other, one);",
    becomes: "return holds(one, other);",
  },
  {
    pitfall: 11,
    bug: "only the first of several areas is checked",
    file: "src/state/area-line.ts",
    text: "anyOverlap(one.areas, other.areas)",
    becomes: "anyOverlap(one.areas.slice(0, 1), other.areas)",
  },
  {
    pitfall: 11,
    bug: "releasing a lost area takes another from its holder",
    file: "src/state/areas.ts",
    text: "isMeant(request) && request.until > context.now",
    becomes: "request.until > context.now",
  },
  // Hazelcast: after a partition, both sides kept the lock.
  {
    pitfall: 11,
    bug: "a lost lease can be renewed",
    file: "src/state/leases.ts",
    text: 'return { kind: own === undefined ? "lost" : "held" } satisfies RenewAnswer;',
    becomes: 'return { kind: "held" } satisfies RenewAnswer;',
  },
  // Redis: a client that deletes the key without checking its value may release the next holder's lock.
  {
    pitfall: 11,
    bug: "releasing a lost lease takes it from its new holder",
    file: "src/state/leases.ts",
    text: "const ended = found.holdings.find((holding) => isMeant(holding) && holding.until > context.now);",
    becomes: "const ended = found.holdings.find((holding) => holding.until > context.now);",
  },
  // etcd #11456: a waiting client got the lock although its own lease had expired.
  {
    pitfall: 11,
    bug: "a holder counts its time from the answer",
    file: "src/simulator/holders/lease-use.ts",
    text: 'if (answer.kind === "held") return { ...answer, askedAt, inLineSince };',
    becomes: 'if (answer.kind === "held") return { ...answer, askedAt: process.now(), inLineSince };',
  },
  {
    pitfall: 11,
    bug: "a holder relies on more time than it was promised",
    file: "src/state/leases.ts",
    text: "const certainShare = 0.9;",
    becomes: "const certainShare = 1.1;",
  },
  // Redis: Redlock has no fencing token.
  {
    pitfall: 11,
    bug: "a fencing token is the time, and two may have the same",
    file: "src/state/table.ts",
    text: "(token = Math.max(token + 1, time))",
    becomes: "(token = time)",
  },
  {
    pitfall: 11,
    bug: "the last client in line gets the lease first",
    file: "src/state/lease-waiters.ts",
    text: "return table.rows<Waiter>(waitersKey(name), 1)[0]?.value;",
    becomes: "return table.rows<Waiter>(waitersKey(name), 1000).at(-1)?.value;",
  },
  {
    pitfall: 11,
    bug: "the next in line has the lease only for a moment",
    file: "src/state/leases.ts",
    text: "holdings.push(grant(table, name, { ...lease, holdings }, next, context));",
    becomes:
      "holdings.push(grant(table, name, { ...lease, holdings }, { ...next, until: now + 1 }, context));",
  },
  {
    pitfall: 11,
    bug: "a client that repeats its request goes to the end of the line",
    file: "src/state/leases.ts",
    text: "  const turn = turnOf(table, name, claim);\n  const isCrowded",
    becomes: `  const before = turnOf(table, name, claim);
  if (before !== undefined) lease = withoutWaiter(table, name, lease, { claim, turn: before });
  const turn = undefined;
  const isCrowded`,
  },
  {
    pitfall: 11,
    bug: "a shared renewal keeps only its first waiter in line",
    file: "src/state/leases.ts",
    text: "claims.filter((claim) => !renewWaiter(table, name, claim, until));",
    becomes:
      "claims.filter((claim, at) => (at > 0 ? !turnOf(table, name, claim) : !renewWaiter(table, name, claim, until)));",
  },
  {
    pitfall: 17,
    bug: "a restored state has lost the clients that wait for a lease",
    file: "src/state/table.ts",
    text: "      this.#head = this.#table.get<Head>(headKey) ?? newHead;",
    becomes: `      this.#head = this.#table.get<Head>(headKey) ?? newHead;
      for (const { key } of this.#table.rows("waits ", 1000)) this.#table.delete(key);`,
  },
  {
    pitfall: 17,
    bug: "a restored state gives tokens again that it gave before",
    file: "src/state/table.ts",
    text: "      this.#head = this.#table.get<Head>(headKey) ?? newHead;",
    becomes: "      this.#head = { ...(this.#table.get<Head>(headKey) ?? newHead), token: 0 };",
  },
  // Consul, pull request #912 (2015): each election ended all locks.
  {
    pitfall: 18,
    bug: "the time until a new leader is there counts for leases",
    file: "src/state/table.ts",
    text: "    this.#head = { ...this.#head, time };",
    becomes: "",
  },
  {
    pitfall: 27,
    bug: "a gate in doubt opens by itself",
    file: "src/state/gate-rows.ts",
    text: 'return { ...row, phase: { kind: "inDoubt", claim, token, because: "nothing was heard of it in time" } };',
    becomes: "return undefined;",
  },
  {
    pitfall: 27,
    bug: "a gate lets the next one in while its action runs",
    file: "src/state/gates.ts",
    text: "if (phase.claim !== claim || (context.version >= 2 && row!.by !== context.proposer))",
    becomes: "if (phase.claim.length === 0)",
  },
  {
    pitfall: 27,
    bug: "an answer about one run opens a gate whose newer run is in doubt",
    file: "src/state/gates.ts",
    text: " || row.phase.token !== token",
    becomes: "",
  },
  // Amazon SQS, standard queues: deleted messages may be delivered again.
  {
    pitfall: 27,
    bug: "an acknowledged task comes back when its claim is over",
    file: "src/state/queues.ts",
    text: "(queue, task) => queue.remove(task)",
    becomes: "() => {}",
  },
  {
    pitfall: 11,
    bug: "an earlier worker can finish the task of the present one",
    file: "src/state/task-queue.ts",
    text: "task.token === token && ",
    becomes: "token > 0 && ",
  },
  {
    pitfall: 11,
    bug: "a worker loses its task although it renews its claim",
    file: "src/state/task-queue.ts",
    text: "...heard, dueAt: now + ttlMs",
    becomes: "...heard, dueAt: Math.min(task.dueAt, now + ttlMs)",
  },
  {
    pitfall: 11,
    bug: "the next worker gets the token of the previous one",
    file: "src/state/task-queue.ts",
    text: "token: this.#context.nextToken(),",
    becomes: "token: task.token || this.#context.nextToken(),",
  },
  {
    pitfall: 27,
    bug: "a task that is given back lets the next of its key go first",
    file: "src/state/task-queue.ts",
    text: "      this.#makeAvailable(task, { ...task, ...this.#readyIn(delayMs) });\n",
    becomes: `      this.#makeAvailable(task, { ...task, ...this.#readyIn(delayMs) });
      this.#unblockNext(task);
`,
  },
  {
    pitfall: 27,
    bug: "a task that fails for the last time is thrown away",
    file: "src/state/task-queue.ts",
    text: 'this.#change(task, { ...task, state: "dead", reason, sinceMs: this.#context.time });',
    becomes: "this.#change(task, undefined);",
  },
  {
    pitfall: 27,
    bug: "a worker that is heard of no more keeps its task",
    file: "src/state/task-queue.ts",
    text: "else this.giveBack(task, { delayMs: 0,",
    becomes: "else if (task.attempts === 0) this.giveBack(task, { delayMs: 0,",
  },
  // Quorate itself: a task became a dead letter without ever running, because its workers left before they got it.
  {
    pitfall: 27,
    bug: "a task that no worker has begun has used up an attempt",
    file: "src/state/task-queue.ts",
    text: "attempts: task.attempts - 1,",
    becomes: "attempts: task.attempts,",
  },
  // Quorate itself: five deployments made a dead letter of a task that had never failed.
  {
    pitfall: 27,
    bug: "a worker that ends in good order uses up an attempt of its task",
    file: "src/state/task-queue.ts",
    text: "else this.decline({ ...task, returns: returns + 1 });",
    becomes: "else this.giveBack(task, { delayMs: 0, reason });",
  },
  {
    pitfall: 27,
    bug: "a task that waits for several others begins after the first of them",
    file: "src/state/task-queue.ts",
    text: "waitsFor: (before.waitsFor ?? 1) - 1 };",
    becomes: "waitsFor: 0 };",
  },
  {
    pitfall: 27,
    bug: "a task runs although one that it waits for was given up",
    file: "src/state/task-queue.ts",
    text: 'else if (reason === "") this.#lineUp(',
    becomes: "else if (reason.length >= 0) this.#lineUp(",
  },
];
