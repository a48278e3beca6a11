/** Signs browsers in and out. These routes need no role: the code or token in the body is the proof. */
import * as v from "valibot";

import { checkCall, checkRead } from "../faces/options.ts";
import { TableClient } from "../faces/table-client.ts";
import { checkToken, hashOfToken, newToken } from "../net/token.ts";
import { accessMachine } from "../state/grants.ts";
import { callOf } from "./news.ts";
import { HttpError } from "./problem.ts";
import { route, type Route } from "./route.ts";
import type { TokenOwner } from "../state/logins.ts";

export const loginRoutes: readonly Route[] = [
  route({
    method: "POST",
    path: "/v1/login",
    does: "Trades the code in a link of `quorate login` for a token, once.",
    ignoresKey: true,
    body: v.strictObject({ name: v.string(), code: v.string() }),
    answer: v.object({ token: v.string() }),
    run: async ({ body, groupOfAgent, ...request }) => {
      const call = callOf(request);
      const table = new TableClient(groupOfAgent().client, accessMachine, { of: "grant" });
      const link = { name: table.named(body.name), codeHash: hashOfToken(Buffer.from(body.code)) };
      const token = newToken();
      const tokenHash = hashOfToken(checkToken(token, "The token"));
      const isIn =
        (await table.ask<boolean>("isInvited", link, checkRead(call))) &&
        (await table.change<boolean>("signIn", link.name, { ...link, tokenHash }, checkCall(call)));
      if (isIn) return { token };
      throw new HttpError(
        "BAD_TOKEN",
        "This link was used already, was replaced, or is older than five minutes.",
        "`quorate login` makes a new one.",
      );
    },
  }),
  route({
    method: "POST",
    path: "/v1/logout",
    does: "Ends a browser's token.",
    ignoresKey: true,
    body: v.strictObject({ token: v.string() }),
    answer: v.object({ signedOut: v.boolean() }),
    run: async ({ body, groupOfAgent, ...request }) => {
      const call = callOf(request);
      const table = new TableClient(groupOfAgent().client, accessMachine, { of: "grant" });
      const tokenHash = hashOfToken(checkToken(body.token, "token"));
      const owner = await table.ask<TokenOwner | null>("owner", { tokenHash }, checkRead(call));
      const signedOut =
        owner?.isBrowser === true &&
        (await table.change<boolean>("signOut", owner.name, { tokenHash }, checkCall(call)));
      return { signedOut };
    },
  }),
];
