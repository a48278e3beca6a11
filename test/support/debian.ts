/** Programs that tests need and that Debian has. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { promisify } from "node:util";

const run = promisify(execFile);

/** The commands that show that a package is there. Each also succeeds if the program came from elsewhere. */
const proofs = {
  chromium: ["chromium", "--version"],
  "chromium-headless-shell": ["chromium-headless-shell", "--version"],
  "python3-cryptography": ["/usr/bin/python3", "-c", "import cryptography"],
  postgresql: ["sh", "-c", "ls /usr/lib/postgresql/*/bin/initdb"],
  pgbouncer: ["/usr/sbin/pgbouncer", "--version"],
  "etcd-server": ["etcd", "--version"],
  serf: ["serf", "--version"],
  "prometheus-alertmanager": ["prometheus-alertmanager", "--version"],
  prometheus: ["promtool", "--version"],
  "r-cran-pscl": ["Rscript", "-e", "library(pscl)"],
} as const;

type Package = keyof typeof proofs;

export const packages = Object.keys(proofs) as readonly Package[];

/** Installs what is missing, if possible. Resolves to why a package is missing; undefined: all are there. */
export async function missingPackage(names: readonly Package[]): Promise<string | undefined> {
  const found = await Promise.all(
    names.map(async (name) => {
      const [command, ...args] = proofs[name];
      return succeeds(command, ...args);
    }),
  );
  const missing = names.filter((_, at) => found[at] !== true);
  if (missing.length === 0) return undefined;
  if (process.getuid?.() !== 0 || !(await succeeds("apt-get", "--version")))
    return `${missing.join(" and ")}: not installed, and only root with apt can change that`;
  // Without a policy-rc.d, apt would start these as system services.
  const server = missing.find((name) =>
    ["prometheus", "postgresql", "pgbouncer", "etcd-server"].includes(name),
  );
  if (server !== undefined && !existsSync("/usr/sbin/policy-rc.d"))
    return `${server}: not installed, and only a machine with a policy-rc.d does not start it at once`;
  // Another test may be installing something.
  const apt = async (...args: readonly string[]): Promise<boolean> =>
    succeeds("apt-get", "-o", "DPkg::Lock::Timeout=100", ...args);
  const install = ["install", "-y", "--no-install-recommends", ...missing];
  // The package list may be old or missing.
  if ((await apt(...install)) || ((await apt("update")) && (await apt(...install)))) return undefined;
  return `${missing.join(" and ")}: apt-get could not install it`;
}

async function succeeds(command: string, ...args: readonly string[]): Promise<boolean> {
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  try {
    await run(command, args, { env, timeout: 200_000, maxBuffer: 1 << 26 });
    return true;
  } catch {
    return false;
  }
}
