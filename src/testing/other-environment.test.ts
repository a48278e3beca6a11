/** Goal: the other environment differs from the machine's own, wherever that is. Method: a process with that locale and time zone. */
import { execFileSync } from "node:child_process";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { compiled } from "../../test/support/compiled.ts";

test.for([
  ["de_DE", "Pacific/Honolulu"],
  ["tr_TR", "UTC"],
])("numbers, order and hours differ from those of %s in %s", ([LANG, TZ]) => {
  const url = pathToFileURL(compiled(new URL("other-environment.ts", import.meta.url))).href;
  const script = `import { inOtherEnvironments } from ${JSON.stringify(url)};
const reads = [() => (1234.5).toLocaleString(), () => "i".localeCompare("ı"), () => new Date(1.7e12).getHours()];
console.log(reads.map((read) => !inOtherEnvironments(read).includes(read())).join());`;
  const options = { env: { LANG, TZ }, encoding: "utf8" } as const;
  expect(execFileSync(process.execPath, ["--input-type=module", "-e", script], options)).toBe(
    "true,true,true\n",
  );
});
