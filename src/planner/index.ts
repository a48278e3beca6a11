/** The planner: stakes in, a costed plan out. */
export type { Measured } from "./latency.ts";
export { plan } from "./plan.ts";
export type { Judgement, Plan, Rejected, Risks, Stakes } from "./stakes.ts";
