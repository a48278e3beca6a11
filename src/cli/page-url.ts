/** Finds the URL of an agent's page. */
import { type Command, InvalidArgumentError } from "commander";

import type { AgentPlace } from "../client/diagnosis/agent-place.ts";
import { type AgentView, ownAddress, queryAgent, answerMsMax } from "../client/diagnosis/query-agents.ts";
import { takesPart } from "../net/gateway.ts";
import type { ConnectionOptions } from "./options.ts";
import { agentPlaces, runningPlaces } from "./places.ts";

export interface PageOptions extends ConnectionOptions {
  readonly url?: string;
  readonly group?: string;
}

export function withUrl(command: Command): Command {
  return command.option(
    "--url <url>",
    "where browsers reach an agent (default: as `quorate status --url`)",
    (text) => {
      const url = URL.canParse(text) ? new URL(text) : undefined;
      // The path is the prefix of a proxy.
      if (url && /^https?:$/.test(url.protocol)) return url.origin + url.pathname.replace(/\/+$/, "");
      throw new InvalidArgumentError("Give a URL like https://quorate.example.com:7101.");
    },
  );
}

/** The URL of the first agent that serves the page. We prefer `last`, because a browser is signed in to one agent only. */
export async function pageUrl(options: PageOptions, last?: string): Promise<string> {
  if (options.url !== undefined) return options.url;
  const places = runningPlaces(agentPlaces(options));
  const rank = ({ address }: AgentPlace): number => Number(urlOf(address, places) !== last);
  const asked = places
    .toSorted((a, b) => rank(a) - rank(b))
    .map(async (place) => queryAgent(place, answerMsMax, options.group));
  const views: AgentView[] = [];
  for (const answer of asked) {
    // oxlint-disable-next-line no-await-in-loop -- all are asked at once, and heard in order
    const view = await answer;
    if (servesPage(view)) return urlOf(addressOf(view), places);
    views.push(view);
  }
  return urlOf(addressOf(views.find(({ report }) => report !== undefined) ?? views[0]!), places);
}

/** An agent that was removed may still run, but decides nothing. */
export function servesPage({ groups }: AgentView): boolean {
  return [...groups.values()].some(takesPart);
}

/** An agent that answers through the socket in its folder may have moved since its cluster.json was written. */
export function addressOf(view: AgentView): string {
  return view.isLocal ? ownAddress(view) : view.address;
}

export function urlOf(address: string, places: readonly AgentPlace[]): string {
  return `${places[0]?.credentials === undefined ? "http" : "https"}://${address}`;
}
