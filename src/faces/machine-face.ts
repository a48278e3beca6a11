/** The handle of a state machine made by `defineMachine`: one method for each command and query. */
import { decodeResult, encodeCall, type Machine } from "../state/index.ts";
import { rejection } from "./call.ts";
import type { GroupClient } from "./group-client.ts";
import { checkCall, checkRead, type Call, type ReadCall } from "./options.ts";
import { writeBytes } from "./session/pending-command.ts";

/** The parameters of a method: the command's or query's argument, if it takes one, then the options of the call. */
type CallParameters<Rest, Options> = Rest extends readonly []
  ? [argument?: undefined, options?: Options]
  : Rest extends readonly [infer Argument, ...unknown[]]
    ? undefined extends Argument
      ? [argument?: Argument, options?: Options]
      : [argument: Argument, options?: Options]
    : Rest extends readonly [(infer Argument)?, ...unknown[]]
      ? [argument?: Argument, options?: Options]
      : never;

type Method<F, Options> = F extends (state: never, ...rest: infer Rest) => infer Result
  ? (...parameters: CallParameters<Rest, Options>) => Promise<Result>
  : never;

/**
 * The handle of your own state machine. Each command is applied exactly once. Queries are linearizable unless you give
 * `at: "local"`.
 */
export type MachineFace<Commands, Queries> = {
  readonly [Name in keyof Commands]: Method<Commands[Name], Call>;
} & {
  readonly [Name in keyof Queries]: Method<Queries[Name], ReadCall>;
};

type AnyMethod = (argument?: unknown, options?: ReadCall) => Promise<unknown>;

export function machineFace(
  client: GroupClient,
  machine: string,
  definition: Machine,
): Readonly<Record<string, AnyMethod>> {
  const methods: Record<string, AnyMethod> = {};
  const add = (name: string, send: (bytes: Uint8Array, options?: ReadCall) => Promise<unknown>): void => {
    methods[name] = (argument, options) => {
      try {
        return send(encodeCall(definition, name, argument), options);
      } catch (error) {
        return rejection(error);
      }
    };
  };
  const command = { machine, write: writeBytes, decode: decodeResult };
  for (const name of Object.keys(definition.commands))
    add(name, (bytes, options) => client.session.run(command, bytes, checkCall(options)));
  for (const name of Object.keys(definition.queries))
    add(name, (bytes, options) =>
      client.questions.ask({ machine, bytes, decode: decodeResult }, checkRead(options)),
    );
  return Object.freeze(methods);
}
