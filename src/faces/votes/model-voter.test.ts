/** Goal: a model votes through the chat completions API. Method: a mock server on loopback. */
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { afterEach, describe, expect, it } from "vitest";
import { modelVoter } from "./model-voter.ts";
import { createPanel, type PanelOutcome } from "./panel.ts";

const ending: (() => void)[] = [];
afterEach(() => ending.splice(0).forEach((end) => end()));

/** The outcome with a model that gives this answer, and what it was sent. */
async function asked(status: number, answer: string): Promise<{ outcome: PanelOutcome; sent: string[] }> {
  const sent: string[] = [];
  const server = createServer((request: IncomingMessage, response) => {
    void text(request).then((body) => {
      sent.push(`${request.url} ${request.headers.authorization}`, body);
      response.writeHead(status).end(answer);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  ending.push(() => server.close());
  const { port } = server.address() as AddressInfo;
  const model = modelVoter({ address: `http://127.0.0.1:${port}/v1/`, model: "tiny", apiKey: "k" });
  const outcome = await createPanel({ choices: ["merge", "reject"], voters: { model } }).ask("Merge 17?");
  return { outcome, sent };
}

describe("a model", () => {
  it("is asked the question with its choices, and its answer counts", async () => {
    const { outcome, sent } = await asked(200, '{"choices":[{"message":{"content":"Reject."}}]}');
    expect(outcome).toMatchObject({ choice: "reject" });
    expect(sent[0]).toBe("/v1/chat/completions Bearer k");
    const { messages } = JSON.parse(sent[1]!) as { messages: readonly { readonly content: string }[] };
    expect(messages[0]?.content).toMatch(
      /^Merge 17\?\n\nAnswer with exactly one of these, and nothing else:\n(merge\nreject|reject\nmerge)$/,
    );
  });

  it.each([
    [500, "out of memory", "answers 500: out of memory"],
    [200, '{"choices":[]}', "has no text"],
    [200, '{"choices":[{"finish_reason":"length","message":{"content":"merge"}}]}', "cut off"],
    [200, '{"choices":[{"finish_reason":"content_filter","message":{"content":"merge"}}]}', "cut off"],
    [200, '{"choices":[{"finish_reason":"abort","message":{"content":"merge"}}]}', "cut off"],
    [200, '{"choices":[{"finish_reason":"MAX_TOKENS","message":{"content":"merge"}}]}', "cut off"],
    [200, "<html>", "JSON"],
  ])("abstains when its server answers %i %s", async (status, answer, reason) => {
    const { outcome } = await asked(status, answer);
    expect(outcome).toMatchObject({ kind: "undecided", abstained: 1 });
    expect(outcome.reasons["model"]).toContain(reason);
  });

  it("needs an address", () => {
    expect(() => modelVoter({ address: "localhost", model: "tiny" })).toThrow("is at");
    for (const address of ["http://ann:secret@a", "http://ann:sec/ret@a", "ann:secret@a/v1"])
      expect(() => modelVoter({ address, model: "tiny" })).toThrow("has a login");
    expect(() => modelVoter({ address: "http://a", model: "tiny", apiKey: "sec\0ret" })).toThrow("control");
    const instructions = ["Be brief.", "Be fair."] as unknown as string;
    expect(() => modelVoter({ address: "http://a", model: "tiny", instructions })).toThrow("not a text");
  });
});
