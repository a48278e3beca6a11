/** A language model as a voter of a panel. Works with any server that implements OpenAI's chat completions API. */
import { badOption, isRecord, shown } from "../../core/arguments.ts";
import { startOfText } from "../../core/text.ts";
import { checker, optional, type Checks } from "../options.ts";
import type { Voter } from "./panel.ts";

export interface ModelVoterOptions {
  /** Like `http://127.0.0.1:8080/v1`. */
  readonly address: string;
  readonly model: string;
  readonly apiKey?: string | undefined;
  /** Text that is put before the question in the prompt. */
  readonly instructions?: string | undefined;
}

const like = '{ address: "http://127.0.0.1:8080/v1", model: "qwen3" }';
const asText = optional((value, name) => {
  if (typeof value === "string") return value;
  throw badOption(`${name} is not a text.`, `Give options like ${like}.`);
});

const checkModel = checker("a model", like, {
  address: asText,
  model: asText,
  apiKey: asText,
  instructions: asText,
} satisfies Checks<ModelVoterOptions>);

/** Throws `BAD_OPTION`. */
export function modelVoter(options: ModelVoterOptions): Voter {
  const { address = "", model, apiKey, instructions = "" } = checkModel(options);
  const key = apiKey?.trim();
  const hasLogin = address.includes("@") && !(URL.canParse(address) && /^https?:\/\/[^/@]+\//.test(address));
  // `fetch` would refuse both, with an error that quotes the secret.
  if (hasLogin || /\p{Cc}/u.test(key ?? ""))
    throw badOption(
      "The address has a login, or the apiKey a control character.",
      "Give the key as apiKey, in one line.",
    );
  if (!/^https?:\/\/\S+$/.test(address) || model === undefined)
    throw badOption(`The model ${shown(model)} is at ${shown(address)}.`, `Give ${like}.`);
  const url = `${address.replace(/\/+$/, "")}/chat/completions`;
  const headers = {
    "content-type": "application/json",
    ...(key !== undefined && { authorization: `Bearer ${key}` }),
  };
  return async ({ question, choices, signal }) => {
    const content = [
      instructions,
      question,
      `Answer with exactly one of these, and nothing else:\n${choices.join("\n")}`,
    ].join("\n\n");
    const body = JSON.stringify({ model, messages: [{ role: "user", content: content.trim() }] });
    const response = await fetch(url, { method: "POST", headers, body, signal }).catch((error: Error) => {
      // Its own message is only "fetch failed".
      throw error.cause instanceof Error
        ? new Error(`${url}: ${error.cause.message}`, { cause: error })
        : error;
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${url} answers ${response.status}: ${startOfText(text, 200)}`);
    return answerIn(text);
  };
}

/** Servers have their own words for a good end, so we list the bad ones. */
const cutOff = /length|max_tokens|filter|abort|error|insufficient/i;

function answerIn(text: string): string {
  const answer: unknown = JSON.parse(text);
  const choices: unknown = isRecord(answer) ? answer["choices"] : undefined;
  const first: unknown = Array.isArray(choices) ? choices[0] : undefined;
  const { message, finish_reason: ending } = isRecord(first) ? first : {};
  // The start of one choice may be another choice.
  if (typeof ending === "string" && cutOff.test(ending)) throw new Error(`the answer was cut off: ${ending}`);
  const content: unknown = isRecord(message) ? message["content"] : undefined;
  if (typeof content === "string") return content;
  throw new Error(`the server's answer has no text: ${startOfText(text, 200)}`);
}
