/** What the page needs of the simulator. The package does not export it. */
export { isFault, traceSentence, type TraceLine } from "../tracing/trace-words.ts";
export { invariants } from "../violation.ts";
export type { AgentFrame, Film } from "./film.ts";
export { Screening, type Screenplay } from "./screening.ts";
