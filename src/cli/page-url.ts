/** Finds the URL of an agent's page. */
import { type Command, InvalidArgumentError } from "commander";

import type { AgentPlace } from "../client/diagnosis/agent-place.ts";
import { queryAgent, answerMsMax } from "../client/diagnosis/query-agents.ts";
import type { ConnectionOptions } from "./options.ts";
import { agentPlaces, runningPlaces } from "./places.ts";

export interface PageOptions extends ConnectionOptions {
  readonly url?: string;
}

export function withUrl(command: Command): Command {
  return command.option(
    "--url <url>",
    "where browsers reach an agent (default: as `quorate status --url`)",
    (text) => {
      const url = URL.canParse(text) ? new URL(text) : undefined;
      if (url?.pathname === "/" && /^https?:$/.test(url.protocol)) return url.origin;
      throw new InvalidArgumentError(
        "Give an address without a path, like https://quorate.example.com:7101.",
      );
    },
  );
}

export async function pageUrl(options: PageOptions): Promise<string> {
  if (options.url !== undefined) return options.url;
  const places = runningPlaces(agentPlaces(options));
  const views = await Promise.all(places.map(async (place) => queryAgent(place, answerMsMax)));
  return urlOf((views.find(({ report }) => report !== undefined) ?? views[0]!).address, places);
}

export function urlOf(address: string, places: readonly AgentPlace[]): string {
  return `${places[0]?.credentials === undefined ? "http" : "https"}://${address}`;
}
