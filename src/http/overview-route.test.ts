/** Goal: the page's search finds what the page shows. Method: requests to a real agent. */
import { expect, onTestFinished, test } from "vitest";

import { agentByHttp } from "./test-agent-by-http.ts";

test("a search looks at names and at arguments as they are shown, and not at times", async () => {
  const agent = await agentByHttp();
  onTestFinished(async () => agent.close());
  const digits = String(Date.now()).slice(0, 2);
  for (const [name, args] of [
    [`refund:${digits}`, null],
    ["pay", { cents: 555 }],
  ] as const)
    await agent.ask("POST", `/v1/gates/${name}/begin`, { args, approvers: ["ann"] });
  for (const [search, name] of [
    [digits, `refund:${digits}`],
    ["555", "pay"],
    ["Cents", "pay"],
  ])
    expect(await agent.ask("GET", `/v1/overview?search=${search}`)).toMatchObject({
      approvals: { rows: [{ name }] },
    });
});
