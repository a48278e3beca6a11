/** The agent serves the library under this name. */
import type { VNode } from "preact";

declare const htm: {
  bind(h: unknown): (strings: TemplateStringsArray, ...values: unknown[]) => VNode;
};
// oxlint-disable-next-line import/no-default-export -- as the library does
export default htm;
