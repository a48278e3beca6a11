/** The handlers for the requests of `net/requests.ts`, at an agent that hosts the group. */
import type { HubRequest, Answers, Questions } from "../net/requests.ts";
import type { Cancel } from "../net/gateway.ts";
import type { GroupHub } from "./group-hub.ts";
import { type ClientId, questionOf } from "../state/access.ts";
import { type GuardedRequest, whyRequestDenied } from "./group-guard.ts";

/** Returns a cancel function, if there is one. `resume` records where to resume if the request is deferred and restarted. */
export type RequestHandler<Kind extends keyof Questions> = (
  hub: GroupHub,
  question: Questions[Kind],
  settle: (answer: Answers[Kind]) => void,
  resume: (question: Questions[Kind]) => void,
  client: ClientId,
) => Cancel | undefined;

export const answers: { readonly [Kind in HubRequest]: RequestHandler<Kind> } = {
  query: (hub, { question, at }, settle, _resume, client) =>
    hub.query(questionOf(client, question), at, settle) ?? undefined,
  changes: (hub, { filter, from }, settle, resume) =>
    hub.changes(filter, from, settle, undefined, (through) => resume({ filter, from: through + 1 })),
  entries: (hub, { from }, settle) => hub.entries(from, settle),
  certificate: (hub, { index }, settle) => hub.certificate(index, settle),
  campaign: (hub, _, settle) =>
    hub.campaign((result) => {
      if (result.kind !== "lost") settle(result);
    }),
  order: (hub, order, settle) => {
    hub.order(order, settle);
    return undefined;
  },
};

/** Calls `begin` if the client may make this request. Otherwise calls `deny`, asynchronously. Returns a cancel function. */
export function ifAllowed<Kind extends GuardedRequest>(
  hub: GroupHub,
  client: ClientId,
  kind: Kind,
  question: Questions[Kind],
  begin: () => Cancel | undefined,
  deny: (why: string) => void,
): Cancel | undefined {
  if (whyRequestDenied(hub.access, client, kind, question) === undefined) return begin();
  // The right may have been granted a moment ago, through another agent.
  return hub.catchUp(() => {
    const why = whyRequestDenied(hub.access, client, kind, question);
    if (why === undefined) return begin();
    deny(why);
    return undefined;
  });
}
