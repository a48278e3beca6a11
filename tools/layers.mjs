/** The layers of `src`, from top to bottom. A folder only imports folders above it; `index.ts` comes last. The lint configuration is generated from this list. */
export const layers = /** @type {const} */ ([
  { name: "core", pure: true, awaits: false },
  { name: "log", pure: true, awaits: false },
  { name: "raft", pure: true, awaits: false },
  { name: "paxos", pure: true, awaits: false },
  { name: "pbft", pure: true, awaits: false },
  { name: "gossip", pure: true, awaits: false },
  { name: "voting", pure: true, awaits: false },
  { name: "attestation", pure: true, awaits: false },
  { name: "state", pure: true, awaits: false },
  { name: "proofs", pure: true, awaits: false },
  { name: "planner", pure: true, awaits: false },
  { name: "journal", pure: true, awaits: false },
  { name: "driver", pure: true, awaits: false },
  { name: "simulator", pure: true, awaits: true },
  { name: "browser", pure: true, awaits: false },
  { name: "platform", pure: false, awaits: true },
  { name: "files", pure: false, awaits: true },
  { name: "database", pure: false, awaits: true },
  { name: "net", pure: false, awaits: true },
  { name: "client", pure: false, awaits: true },
  { name: "agent", pure: false, awaits: true },
  { name: "faces", pure: false, awaits: true },
  { name: "coding", pure: false, awaits: true },
  { name: "http", pure: false, awaits: true },
  { name: "page", pure: false, awaits: true },
  { name: "mcp", pure: false, awaits: true },
  { name: "api", pure: false, awaits: true },
  { name: "tools", pure: false, awaits: true },
  { name: "runtime", pure: false, awaits: true },
  { name: "testing", pure: false, awaits: true },
  { name: "cli", pure: false, awaits: true },
]);

/** Globals that pure folders may not use, with the reason. Lint finds all of them; the compiler only those that are not part of ECMAScript. */
export const bannedGlobals = [
  ...["setTimeout", "setInterval", "setImmediate", "queueMicrotask"].map((name) => ({
    name,
    message: "Time is an input: state a deadline instead.",
  })),
  ...["fetch", "process", "console", "Buffer"].map((name) => ({
    name,
    message: "A pure folder does no input or output.",
  })),
  ...["performance", "Date"].map((name) => ({ name, message: "Time is an input: use the clock given." })),
  { name: "crypto", message: "Take a hasher, signer or verifier as an argument." },
  { name: "globalThis", message: "It would bypass the rules of a pure folder." },
  ...["WeakRef", "FinalizationRegistry"].map((name) => ({
    name,
    message: "Garbage collection is not deterministic.",
  })),
];
