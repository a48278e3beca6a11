/**
 * Goal: Prometheus reads the agents' metrics, and the dashboard and the alerts work with them. Method: the real program scrapes agents of this
 * process on loopback, and its `promtool` checks the rest.
 */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, onTestFinished, test } from "vitest";
import { AgentRuntime } from "../../src/agent/agent.ts";
import { connect } from "../../src/api/connect.ts";
import { backUp } from "../../src/client/back-up.ts";
import { standardState } from "../../src/faces/state-kinds.ts";
import { newClusterId } from "../../src/files/cluster-id.ts";
import { createDataFolder } from "../../src/files/data-folder.ts";
import { serveHttp } from "../../src/http/entry.ts";
import { stockMachines } from "../../src/platform/stock-machines.ts";
import { missingPackage } from "../support/debian.ts";
import { Prometheus } from "../support/go-programs.ts";
import { failure, freePort, temporaryFolder } from "../support/runtime.ts";

const missing = await missingPackage(["prometheus"]);
const examples = fileURLToPath(new URL("../../examples/monitoring/", import.meta.url));

/** Four agents with a group of Raft and one of PBFT. Resolves to their addresses. */
async function agents(): Promise<readonly string[]> {
  const folder = temporaryFolder();
  const cluster = newClusterId();
  const port = await freePort(4);
  const peers = ["a", "b", "c", "d"].map((id, at) => {
    const { publicKey } = createDataFolder(join(folder, id), { agent: id, cluster });
    return { id, address: `127.0.0.1:${port + at}`, publicKey };
  });
  const members = peers.map(({ id }) => id);
  const keys = new Map(peers.map(({ id, publicKey }) => [id, publicKey]));
  for (const { id, address } of peers) {
    const groups = [
      { name: "main", mechanism: "raft", members, machines: stockMachines() },
      { name: "signed", mechanism: "pbft", members, keys, machines: stockMachines() },
    ] as const;
    const dataDir = join(folder, id);
    const agent = await AgentRuntime.start({
      id,
      dataDir,
      listen: address,
      peers,
      groups,
      http: serveHttp(),
    });
    onTestFinished(async () => agent.close());
  }
  return peers.map(({ address }) => address);
}

/** Uses the cluster, so that each metric has a value. */
async function use(addresses: readonly string[]): Promise<void> {
  const host = await connect({ agents: addresses, timeoutMs: 10_000 });
  onTestFinished(async () => host.close());
  const { state } = host.group("main", { mechanism: "raft", state: standardState });
  await state.queues.enqueue("mail", 1);
  await state.leases.acquire("deploy");
  await failure(async () =>
    state.gates.once("refund", {}, () => {
      throw new Error("the connection was lost");
    }),
  );
  await backUp({
    path: join(temporaryFolder(), "backup"),
    existing: "keep",
    agents: addresses,
    group: "main",
    at: "linearizable",
    timeoutMs: 10_000,
    signal: new AbortController().signal,
    machines: stockMachines(),
    onProgress: () => {},
  });
}

interface Dashboard {
  readonly panels: readonly {
    readonly title: string;
    readonly targets: readonly { readonly expr: string }[];
  }[];
}

describe.skipIf(missing !== undefined)("with Prometheus", { timeout: 60_000 }, () => {
  test("each query of the dashboard finds something, and each alert can be evaluated", async () => {
    const addresses = await agents();
    await use(addresses);
    const page = await (await fetch(`http://${addresses[0]}/metrics`)).text();
    // It fails if a name or a type breaks a convention.
    execFileSync("promtool", ["check", "metrics"], { input: page, stdio: "pipe" });

    await using prometheus = await Prometheus.start(examples, addresses);
    const { panels } = JSON.parse(readFileSync(join(examples, "dashboard.json"), "utf8")) as Dashboard;
    for (const { title, targets } of panels) {
      for (const { expr } of targets) {
        const query = expr.replaceAll("$group", ".*").replaceAll("$__rate_interval", "1m");
        expect({ title, found: (await prometheus.query(query)).length }).not.toEqual({ title, found: 0 });
      }
    }
    const [doubts] = await prometheus.query('max(quorate_gates_in_doubt{group="main"})');
    expect(doubts?.value[1]).toBe("1");
    expect((await prometheus.query("max(quorate_voters_unlinked)"))[0]?.value[1]).toBe("0");
    expect(new Set(Object.values(await prometheus.alerts()))).toEqual(new Set([""]));
  });

  test("each alert fires when something is wrong, and none otherwise", () => {
    const labels = 'job="quorate",instance="a"';
    const ofGroup = `${labels},group="main"`;
    /** Each series for two hours: its healthy values, and its faulty ones. */
    const series = [
      [`up{${labels}}`, "1x120", "0x120"],
      [`process_start_time_seconds{${labels}}`, "0x115 6900x5", "0+60x120"],
      [`quorate_voters_unlinked{${ofGroup}}`, "0x118 1x2", "1x120"],
      [`quorate_queue_tasks{${ofGroup},queue="mail",state="dead"}`, "0x120", "1x120"],
      [`quorate_queue_tasks{${ofGroup},queue="mail",state="ready"}`, "9x120", "9x120"],
      [`quorate_group_info{${ofGroup},mechanism="raft"}`, "1x120", "1x120"],
      // It can have no backup.
      [`quorate_group_info{${labels},group="signed",mechanism="pbft"}`, "1x120", "1x120"],
      [`quorate_term{${labels},group="signed"}`, "1x120", "1x120"],
      [`quorate_has_leader{${ofGroup}}`, "1x120", "0x120"],
      [`quorate_term{${ofGroup}}`, "1x120", "1x120"],
      [`quorate_leader_changes_total{${ofGroup}}`, "1x120", "1+1x120"],
      [`quorate_member_lag_entries{${ofGroup},member="b"}`, "9x120", "5000x120"],
      [`quorate_member_stopped{${ofGroup}}`, "0x120", "1x120"],
      [`quorate_disk_sync_seconds_bucket{${labels},le="0.1"}`, "0+99x120", "0x120"],
      [`quorate_disk_sync_seconds_bucket{${labels},le="1"}`, "0+99x120", "0+99x120"],
      [`quorate_disk_sync_seconds_bucket{${labels},le="+Inf"}`, "0+99x120", "0+99x120"],
      [`quorate_disk_syncing_seconds{${labels}}`, "0x120", "0+60x120"],
      [`quorate_disk_full{${ofGroup}}`, "0x120", "1x120"],
      [`quorate_snapshot_failing{${ofGroup}}`, "0x120", "1x120"],
      [`quorate_queue_wait_seconds{${ofGroup},queue="mail"}`, "5x120", "0+60x120"],
      [`quorate_gates_in_doubt{${ofGroup}}`, "0x120", "1x120"],
      [`quorate_state_fill_ratio{${ofGroup},kind="gates"}`, "0.5x120", "0.9x120"],
      // Time begins at 0 here.
      [`quorate_last_backup_timestamp_seconds{${ofGroup}}`, "60x120", "-172800x120"],
      [`quorate_keys_end_timestamp_seconds{${labels}}`, "31536000x120", "86400x120"],
    ] as const;
    const rules = join(examples, "alerts.yml");
    const names = [...readFileSync(rules, "utf8").matchAll(/alert: (\w+)/g)].map(([, name]) => name);
    const expr = 'count by (alertname) (ALERTS{alertstate="firing"})';
    const tests = [1, 2].map((which) => ({
      interval: "1m",
      input_series: series.map((row) => ({ series: row[0], values: row[which] })),
      promql_expr_test: [
        {
          expr,
          eval_time: "2h",
          exp_samples:
            which === 1 ? [] : names.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
        },
      ],
    }));
    const file = join(temporaryFolder(), "tests.yml");
    writeFileSync(file, JSON.stringify({ rule_files: [rules], tests }));
    execFileSync("promtool", ["test", "rules", file], { stdio: "pipe" });
  });
});
