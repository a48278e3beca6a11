/** Tells a command which leases and gates it runs under: a nested command must not deadlock on them. */

const withinVariable = "QUORATE_WITHIN";

type HoldKind = "lease" | "gate";

/** For the environment of a command that runs while this is held. */
export function within(kind: HoldKind, name: string, token: number): Readonly<Record<string, string>> {
  return { [withinVariable]: `${process.env[withinVariable] ?? ""}${startOf(kind, name)}${token}\n` };
}

/** The tokens of this lease or gate that this process runs under. They may be outdated, or from another cluster. */
export function tokensAbove(kind: HoldKind, name: string): readonly number[] {
  const start = startOf(kind, name);
  const lines = (process.env[withinVariable] ?? "").split("\n").filter((line) => line.startsWith(start));
  return lines.map((line) => Number(line.slice(start.length)));
}

/** Whether this process runs under every holder of the lease. Then it would wait for ever; any other holder may release its place. */
export function runsUnderAll(name: string, holders: readonly { readonly token: number }[]): boolean {
  const above = tokensAbove("lease", name);
  return holders.length > 0 && holders.every(({ token }) => above.includes(token));
}

function startOf(kind: HoldKind, name: string): string {
  return `${kind} ${JSON.stringify(name)} `;
}
