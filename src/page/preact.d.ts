/** The agent serves the library under this name. */
export { h, render } from "preact";
