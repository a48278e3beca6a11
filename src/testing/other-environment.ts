/**
 * Runs a function with another clock, random numbers, locale and time zone. Results that must not depend on these stay
 * the same.
 */

/** Methods that take a locale, and the position of that argument. Without it they use the machine's locale. */
const localised: readonly (readonly [on: object, name: string, at: number])[] = [
  ...[Number, BigInt, Date, String].flatMap(({ prototype }) =>
    Object.getOwnPropertyNames(prototype)
      .filter((name) => name.startsWith("toLocale"))
      .map((name) => [prototype, name, 0] as const),
  ),
  [String.prototype, "localeCompare", 1],
  ...Object.entries(Object.getOwnPropertyDescriptors(Intl))
    .filter(([, { value }]) => typeof value === "function" && "supportedLocalesOf" in value)
    .map(([name]) => [Intl, name, 0] as const),
];

const ownLocale = new Intl.DateTimeFormat().resolvedOptions().locale;
/** Turkish differs in letter case and sort order. Many languages write numbers as it does, but none with Thai digits by default. */
const locale = `${ownLocale.startsWith("tr") ? "en" : "tr"}-u-nu-thai`;
/** A zone with another time of day than ours. Kiritimati (UTC+14) would not do in Hawaii (UTC-10), so far from UTC we take UTC. */
const zone = Math.abs(new Date().getTimezoneOffset()) > 7 * 60 ? "UTC" : "Pacific/Kiritimati";

type Callable = (...given: unknown[]) => unknown;

const replaced = localised.map(
  ([on, name, at]) => [on, name, withLocale(Reflect.get(on, name) as Callable, at)] as const,
);

function withLocale(method: Callable, at: number): Callable {
  const given = (all: readonly unknown[]): unknown[] =>
    all[at] === undefined ? Object.assign([...all], { [at]: locale }) : [...all];
  return new Proxy(method, {
    apply: (target, self, all) => Reflect.apply(target, self, given(all)),
    construct: (target, all, newTarget) => Reflect.construct(target, given(all), newTarget) as object,
  });
}

/** 400 days and 15:23:17, so that each part of a date differs, also the time of day. */
const shiftMs = (((400 * 24 + 15) * 60 + 23) * 60 + 17) * 1000;

/** Runs it with an earlier and a later clock: only a later one shows a deadline that has not passed yet. */
export function inOtherEnvironments<T>(run: () => T): readonly T[] {
  return [-shiftMs, shiftMs].map((aheadMs) => inOtherEnvironment(run, aheadMs));
}

/** `Math.random` stays: it gives other numbers anyway. */
function inOtherEnvironment<T>(run: () => T, aheadMs: number): T {
  const origin = Date.now() + aheadMs;
  let ticks = 0;
  const now = (): number => origin + (ticks += 7);
  // Not a subclass, of which earlier dates would be no instances.
  const otherDate = new Proxy(Date, {
    apply: () => new Date(now()).toString(),
    construct: (target, given, newTarget) =>
      Reflect.construct(target, given.length === 0 ? [now()] : given, newTarget) as object,
  });
  const foreign: readonly (readonly [on: object, name: string, value: unknown])[] = [
    ...replaced,
    [Date, "now", now],
    [globalThis, "Date", otherDate],
    [performance, "now", () => ticks],
    [process.env, "TZ", zone],
  ];
  const own = foreign.map(
    ([on, name]) => [on, name, Object.hasOwn(on, name), Reflect.get(on, name)] as const,
  );
  for (const [on, name, value] of foreign) Reflect.set(on, name, value);
  try {
    return run();
  } finally {
    for (const [on, name, wasThere, value] of own)
      if (wasThere) Reflect.set(on, name, value);
      else Reflect.deleteProperty(on, name);
  }
}
