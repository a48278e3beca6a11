// A GGUF model in this process, by llama.cpp, with answers in the form of the OpenAI API.
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { promisify } from "node:util";
import { Refusal, sendJson } from "./forward.mjs";

const contextTokens = 512;
/** More requests than this are refused, since each waits for all before it. */
const waitingMax = 256;

/**
 * What we use of `@fugood/llama.node`.
 * @typedef {{ text: string, tokens_evaluated: number, tokens_predicted: number, context_full: boolean, stopped_limited?: boolean, stopped_words?: boolean, timings: { prompt_n: number } }} Completion
 * @typedef {object} Llama
 * @property {(options: object, onToken?: (token: { token: string }) => void) => Promise<Completion>} completion
 * @property {(text: string) => Promise<{ embedding: Float32Array }>} embedding
 * @property {(text: string) => Promise<{ tokens: Int32Array }>} tokenize
 * @property {() => void} clearCache
 * @property {() => void} stopCompletion
 * @property {() => Promise<void>} release
 * @typedef {{ loadModel(options: object): Promise<Llama>, toggleNativeLog(isOn: boolean): Promise<void> }} Library
 * @typedef {import("./server.mjs").ModelFile} ModelFile
 * @typedef {import("./loader.mjs").Request} Request
 * @typedef {import("node:http").ServerResponse} Response
 */

/** @type {Promise<Library> | undefined} */
let library;

/** Loads the native code. Call it at the start, so that the first load does not hold up the agent. */
export async function loadLibrary(name = "@fugood/llama.node") {
  library ??= import(name).then(async (/** @type {Library} */ loaded) =>
    loaded.toggleNativeLog(false).then(() => loaded),
  );
  return library;
}

/** The library ends its process if a load fails, so another process tries first. @param {string} file */
async function tryLoad(file) {
  const script = `const [, url, model] = process.argv;
    await (await (await import(url)).loadLibrary()).loadModel({ model, n_ctx: ${contextTokens}, n_threads: 1 });
    process.exit();`;
  await promisify(execFile)(process.execPath, [
    "--input-type=module",
    "-e",
    script,
    import.meta.url,
    file,
  ]).catch(() => {
    throw new Error(`llama.cpp cannot load ${file}`);
  });
}

/** @param {ModelFile} model @returns {Promise<import("./loader.mjs").Backend>} */
export async function loadLlama(model) {
  const embedding = model.embeds === true && { embedding: true, pooling_type: "mean" };
  const open = async () =>
    (await loadLibrary()).loadModel({ model: model.file, n_ctx: contextTokens, n_threads: 1, ...embedding });
  await tryLoad(model.file ?? "");
  let llama = await open();
  let [last, waiting] = [Promise.resolve(), 0];

  /** @param {Request} request @param {Response} response @returns {Promise<void>} */
  async function run(request, response) {
    if (response.destroyed) return;
    try {
      await (model.embeds ? embed : complete)(llama, model, request, response);
    } catch (error) {
      // The library may report a model as busy after it has answered. To load it again takes a few milliseconds.
      if (!/in progress/.test(String(error))) throw error;
      // We leave the old one to the garbage collector, because its `release` would write to freed memory.
      llama = await open();
      await run(request, response);
    }
  }

  return {
    async answer(request, response) {
      if ((request.path === "/v1/embeddings") !== (model.embeds === true))
        throw new Refusal(400, "model_not_supported", `${model.name} does not answer ${request.path}.`);
      if (waiting >= waitingMax)
        throw new Refusal(429, "overloaded", `${waitingMax} requests wait for ${model.name} already.`);
      waiting += 1;
      const turn = last.then(async () => run(request, response)).finally(() => (waiting -= 1));
      last = turn.catch(() => {});
      return turn;
    },
    unload: async () => llama.release(),
  };
}

/** @param {Llama} llama @param {ModelFile} model @param {Request} request @param {Response} response */
async function complete(llama, model, { path, body }, response) {
  const isChat = path === "/v1/chat/completions";
  const isStream = body["stream"] === true;
  const messages = isChat
    ? messagesOf(body["messages"])
    : [{ role: "user", content: textOf("prompt", onlyOf(body["prompt"])) }];
  const prompt = messages.map(({ content }) => content).join("\n");
  await countTokens(llama, textOf("The prompt", prompt));
  const options = { ...(isChat && model.isPlain !== true ? { messages } : { prompt }), ...samplingOf(body) };
  const kind = isStream ? "chat.completion.chunk" : "chat.completion";
  const head = {
    id: `cmpl-${randomUUID()}`,
    object: isChat ? kind : "text_completion",
    created: Math.floor(Date.now() / 1000),
    model: model.name,
  };
  /** @type {(text: string, reason: string | null) => object[]} */
  const choices = (text, reason) => [
    {
      index: 0,
      ...(isChat ? { [isStream ? "delta" : "message"]: { role: "assistant", content: text } } : { text }),
      finish_reason: reason,
    },
  ];
  /** @param {object} chunk */
  const send = (chunk) => {
    if (!response.headersSent) response.writeHead(200, { "content-type": "text/event-stream" });
    response.write(`data: ${JSON.stringify({ ...head, ...chunk })}\n\n`);
  };
  let streamed = "";
  const stop = () => llama.stopCompletion();
  response.once("close", stop);
  const result = await llama
    .completion(options, ({ token }) => {
      // Tokens may come after the result.
      if (!isStream || response.writableEnded) return;
      streamed += token;
      send({ choices: choices(token, null) });
    })
    .finally(() => response.off("close", stop));
  const { text, tokens_evaluated: evaluated, tokens_predicted: predicted, timings } = result;
  // The library counts the output as evaluated, too, and leaves out its first token unless it had the prompt in its cache.
  const [read, written] = [
    evaluated - predicted,
    Math.min(options.n_predict, predicted + (timings.prompt_n > 1 ? 1 : 0)),
  ];
  const usage = { prompt_tokens: read, completion_tokens: written, total_tokens: read + written };
  const isCut = result.context_full || result.stopped_limited === true;
  const reason = isCut && result.stopped_words !== true ? "length" : "stop";
  if (!isStream) return sendJson(response, 200, { ...head, choices: choices(text, reason), usage });
  send({ choices: choices(text.slice(streamed.length), reason) });
  if (fieldsOf(body["stream_options"])["include_usage"] === true) send({ choices: [], usage });
  response.end("data: [DONE]\n\n");
}

/** @param {Llama} llama @param {ModelFile} model @param {Request} request @param {Response} response */
async function embed(llama, model, { body }, response) {
  const data = [];
  let tokens = 0;
  const inputs = [body["input"]].flat();
  if (inputs.length === 0 || body["dimensions"] !== undefined)
    throw invalid("Give at least one input, and no dimensions.");
  for (const input of inputs) {
    if (response.destroyed) return;
    const text = textOf("input", input);
    tokens += await countTokens(llama, text);
    // Otherwise the mean leaves out the first tokens, as far as the previous text had them too.
    llama.clearCache();
    const vector = Float32Array.from((await llama.embedding(text)).embedding);
    const embedding =
      body["encoding_format"] === "base64" ? Buffer.from(vector.buffer).toString("base64") : [...vector];
    data.push({ object: "embedding", index: data.length, embedding });
  }
  sendJson(response, 200, {
    object: "list",
    model: model.name,
    data,
    usage: { prompt_tokens: tokens, total_tokens: tokens },
  });
}

/** @param {Llama} llama @param {string} text */
async function countTokens(llama, text) {
  const count = text.length > 100 * contextTokens ? Infinity : (await llama.tokenize(text)).tokens.length;
  if (count < contextTokens - 1) return count;
  throw new Refusal(400, "context_length_exceeded", `The model reads fewer than ${contextTokens} tokens.`);
}

/** @param {Record<string, unknown>} body */
function samplingOf(body) {
  /** @type {(name: string, usual: number, least: number, most: number) => number} */
  const number = (name, usual, least, most) => {
    const value = body[name] ?? usual;
    if (typeof value === "number" && value >= least && value <= most) return value;
    throw invalid(`${name} is not a number from ${least} to ${most}.`);
  };
  const unsupported = Object.entries({
    n: (body["n"] ?? 1) !== 1,
    tools: [body["tools"] ?? body["functions"] ?? []].flat().length > 0,
    response_format: (fieldsOf(body["response_format"])["type"] ?? "text") !== "text",
    logprobs: Boolean(body["logprobs"]),
    echo: body["echo"] === true,
  }).find(([, isAsked]) => isAsked);
  if (unsupported !== undefined) throw invalid(`This model does not support ${unsupported[0]}.`);
  const most = Number.MAX_SAFE_INTEGER;
  const tokens = number("max_completion_tokens", number("max_tokens", 64, 1, most), 1, most);
  return {
    n_predict: Math.min(Math.floor(tokens), contextTokens),
    temperature: number("temperature", 1, 0, 2),
    // The library still samples at a temperature of 0.
    ...(body["temperature"] === 0 && { top_k: 1 }),
    top_p: number("top_p", 1, 0, 1),
    seed: number("seed", -1, -most, most) | 0,
    stop: [body["stop"] ?? []].flat().map((text) => textOf("stop", text)),
  };
}

/** @param {unknown} messages */
function messagesOf(messages) {
  if (!Array.isArray(messages) || messages.length === 0) throw invalid("messages is not a list of messages.");
  return messages.map((message) => {
    const { role, content } = fieldsOf(message);
    const text = Array.isArray(content)
      ? content.map((part) => textOf("A part of a message", fieldsOf(part)["text"])).join("")
      : content;
    return { role: textOf("role", role), content: (text ?? "") === "" ? "" : textOf("content", text) };
  });
}

/** @param {string} name @param {unknown} value */
function textOf(name, value) {
  if (typeof value === "string" && value !== "") return value;
  throw invalid(`${name} is not a text, or is empty.`);
}

/** A list of one stands for its item. @param {unknown} value @returns {unknown} */
function onlyOf(value) {
  return Array.isArray(value) && value.length === 1 ? value[0] : value;
}

/** @param {unknown} value @returns {Record<string, unknown>} */
function fieldsOf(value) {
  return { .../** @type {object} */ (value) };
}

/** @param {string} message */
function invalid(message) {
  return new Refusal(400, "invalid_value", message);
}
