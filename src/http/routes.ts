/** All routes. */
import * as v from "valibot";

import { accessRoutes } from "./access-routes.ts";
import { agentRoutes } from "./agent-routes.ts";
import { areaRoutes } from "./area-routes.ts";
import { decisionRoutes } from "./decision-routes.ts";
import { gateRoutes } from "./gate-routes.ts";
import { hookRoutes } from "./hook-routes.ts";
import { leaseRoutes } from "./lease-routes.ts";
import { mapRoutes } from "./map-routes.ts";
import { memberRoutes } from "./member-routes.ts";
import { motionRoutes } from "./motion-routes.ts";
import { queueRoutes } from "./queue-routes.ts";
import { route, type Route } from "./route.ts";
import { sharedRoutes } from "./shared-routes.ts";
import { loginRoutes } from "./login-routes.ts";
import { overviewRoute } from "./overview-route.ts";
import { proofRoutes } from "./proof-routes.ts";

const using = (state: NonNullable<Route["state"]>, some: readonly Route[]): Route[] =>
  some.map((each) => ({ state, ...each }));

export const routes: readonly Route[] = [
  ...using("map", mapRoutes),
  ...using("leases", leaseRoutes),
  ...using("areas", areaRoutes),
  ...hookRoutes,
  // These must precede the routes whose last parameter takes the rest of the path.
  ...proofRoutes,
  ...using("gates", gateRoutes),
  ...using("queues", queueRoutes),
  ...using("motions", motionRoutes),
  ...decisionRoutes,
  ...sharedRoutes,
  ...memberRoutes,
  ...accessRoutes,
  ...loginRoutes,
  overviewRoute,
  ...agentRoutes,
  route({
    method: "GET",
    path: "/v1/openapi.json",
    does: "Returns the OpenAPI document of this API.",
    answer: v.looseObject({ openapi: v.string() }),
    run: async () => (await import("./openapi.ts")).openApi(routes) as { readonly openapi: string },
  }),
];
