/** `quorate/tools`: for the tools of agent frameworks. */
export { once, type OnceOptions } from "./once.ts";
