/**
 * Goal: an agent accepts keys from a company's authority only if configured to, whatever the environment variables say. Method: a root
 * authority with two departments below it; agents and commands as processes, with variables that are meant for other programs.
 */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, test } from "vitest";

import { OpensslAuthority, hasOpenssl } from "../support/openssl-authority.ts";
import { freePort } from "../support/runtime.ts";
import { Workplace } from "./harness.ts";

/** Variables that make other TLS programs trust more authorities. `certificate`: the one that they would trust. */
const believing = (certificate: string): Record<string, string> => ({
  NODE_TLS_REJECT_UNAUTHORIZED: "0",
  NODE_EXTRA_CA_CERTS: certificate,
  NODE_OPTIONS: "--use-openssl-ca",
  SSL_CERT_FILE: certificate,
});

describe.skipIf(!hasOpenssl)("an authority below another one", { timeout: 90_000 }, () => {
  test("is enough by itself, and keys from its sibling are refused, whatever variables are set", async () => {
    await using place = new Workplace();
    const company = new OpensslAuthority(place.folder, "company");
    const cluster = new OpensslAuthority(place.folder, "cluster", company);
    const neighbour = new OpensslAuthority(place.folder, "neighbour", company);
    const ann = cluster.issue("ann", [cluster]);
    const stranger = neighbour.issue("ann", [neighbour, cluster], "stranger");
    const agents = [
      { data: "own", keys: cluster.issue("a", [cluster]), believes: ann, other: stranger },
      {
        data: "strange",
        keys: neighbour.issue("a", [neighbour, cluster, company], "strange"),
        believes: stranger,
        other: ann,
      },
    ];
    const environment = believing(join(place.folder, "company.crt"));
    for (const { data, keys, believes, other } of agents) {
      const address = `127.0.0.1:${await freePort()}`;
      await place.run(["init", "--id", "a", "--listen", address, "--keys", keys, "--data", data]);
      await place.start(["agent", "--data", data], environment).shows(/a listens on/);
      const asked = async (path: string): Promise<string> => {
        const words = ["put", "k", "v", "--agent", address, "--keys", path];
        const { code, stderr } = await place.runProcess(words, "", environment);
        return code === 0 ? "served" : stderr;
      };
      expect(await asked(believes)).toBe("served");
      expect(await asked(other)).toContain("DENIED");
    }
  });

  test("need not be there for `init`, if every agent has keys", async () => {
    await using place = new Workplace();
    const cluster = new OpensslAuthority(place.folder, "cluster");
    const folder = dirname(cluster.issue("a", [cluster]));
    await place.json(["init", "a=127.0.0.1:7400", "--keys", folder, "--data", "fleet"]);
    expect(readFileSync("fleet/a/keys.pem")).toEqual(readFileSync(join(folder, "a.pem")));
  });

  test("with the root in the file as well, the doctor warns that all authorities below it are accepted", async () => {
    await using place = new Workplace();
    const company = new OpensslAuthority(place.folder, "company");
    const cluster = new OpensslAuthority(place.folder, "cluster", company);
    const keys = cluster.issue("a", [cluster, company]);
    const address = `127.0.0.1:${await freePort()}`;
    await place.run(["init", "--id", "a", "--listen", address, "--keys", keys, "--data", "a"]);
    const { stdout } = await place.run(["doctor", "--data", "a"]);
    expect(stdout).toContain("any certificate from an authority below company is accepted");
  });
});
