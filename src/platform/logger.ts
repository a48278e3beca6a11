/** Receives an agent's log messages. The library itself never prints. */
export interface Logger {
  info(message: string): void;
  warn(message: string): void;
  error(message: string): void;
}

const ignore = (): void => {};

export const silentLogger: Logger = { info: ignore, warn: ignore, error: ignore };

/** Wraps a user's logger, so that its exceptions can't stop the agent. */
export function withoutErrors(logger: Logger): Logger {
  const tell = (level: keyof Logger) => (message: string) => {
    try {
      // An async logger rejects instead.
      const result: unknown = logger[level](message);
      if (result instanceof Promise) result.catch(ignore);
    } catch {
      // There is no other place to report it.
    }
  };
  return { info: tell("info"), warn: tell("warn"), error: tell("error") };
}

/** An error in one line, without its stack. */
export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  // The code of a DOMException is a number, which says nothing.
  const { code } = error as { readonly code?: unknown };
  return typeof code === "string" && !error.message.includes(code)
    ? `${code}: ${error.message}`
    : error.message;
}
