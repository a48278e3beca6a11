// An agent of one framework with one tool, which a model calls as the prompt says. Prints what the tool answered.
// node refund.mjs FRAMEWORK URL
// Each line of input is a request, { prompt, canLook }, and gets one line of output.
import { createInterface } from "node:readline";
import { once } from "../../dist/tools/index.js";
import { z } from "zod";

const [framework, baseURL] = process.argv.slice(2);
const [name, description] = ["refund", "Refunds an order."];
const schema = z.object({ order: z.number(), cents: z.number(), why: z.string() });
const bank = async (method, input) => (await fetch(`${baseURL}/refunds/${input.order}`, { method })).json();
const execute = async (input) => {
  const receipt = await bank("POST", input);
  if (input.why === "die") process.kill(process.pid, "SIGKILL");
  if (input.why === "throw") throw new Error("no answer");
  return receipt;
};
const optionsFor = (canLook) => ({
  key: ({ order }) => `${framework}:${order}`,
  bind: ({ cents }) => cents,
  look: canLook && (async (input) => ({ ran: await bank("GET", input) })),
});
const frameworks = {
  async ai(prompt, options) {
    const { generateText, stepCountIs, tool } = await import("ai");
    const { createOpenAICompatible } = await import("@ai-sdk/openai-compatible");
    const model = createOpenAICompatible({ name, baseURL })("m");
    const refund = once(tool({ description, inputSchema: schema, execute }), options);
    return (await generateText({ model, prompt, tools: { refund }, stopWhen: stepCountIs(2) })).text;
  },
  async langchain(prompt, options) {
    const { createAgent, tool } = await import("langchain");
    const { ChatOpenAI } = await import("@langchain/openai");
    const model = new ChatOpenAI({ model: "m", apiKey: "none", configuration: { baseURL } });
    const refund = once(tool(execute, { name, description, schema }), options);
    const { messages } = await createAgent({ model, tools: [refund] }).invoke({ messages: prompt });
    return messages.at(-1).content;
  },
  async openai(prompt, options, isOutside) {
    const { Agent, OpenAIProvider, Runner, setTracingDisabled, tool } = await import("@openai/agents");
    setTracingDisabled(true);
    const modelProvider = new OpenAIProvider({ apiKey: "none", baseURL, useResponses: false });
    const parts = { name, description, parameters: schema, execute };
    const refund = isOutside ? once(tool(parts), options) : tool(once(parts, options));
    return (await new Runner({ modelProvider }).run(new Agent({ name, model: "m", tools: [refund] }), prompt))
      .finalOutput;
  },
  "openai-tool": async (prompt, options) => frameworks.openai(prompt, options, true),
};
for await (const line of createInterface({ input: process.stdin })) {
  const { prompt, canLook } = JSON.parse(line);
  console.log(JSON.stringify(await frameworks[framework](prompt, optionsFor(canLook))));
}
