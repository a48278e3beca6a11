/** Goal: doctor notices a second history or a successor from a stopped agent's folder. Method: a real folder of b, and made-up reports. */
import { join } from "node:path";
import { expect, test } from "vitest";

import { temporaryFolder } from "../../../test/support/runtime.ts";
import { agentId } from "../../core/ids.ts";
import { publicKeyText } from "../../files/cluster-file.ts";
import { clusterIdText } from "../../files/cluster-id.ts";
import { createDataFolder, readIdentity } from "../../files/data-folder.ts";
import { PeerKeys } from "../../files/peer-keys.ts";
import { idleFolderFindings } from "./idle-folders.ts";
import { issuesIn, running, silent } from "./test-views.ts";

const [known, other] = [new Uint8Array(32).fill(1), new Uint8Array(32).fill(2)];
const unknownB = [{ id: "b", up: false, key: publicKeyText(other) }];

test.each([
  ["has the keys that the folder expects", {}, []],
  ["is a founder with another key", { key: publicKeyText(other) }, [/founded a second time/]],
  ["has replaced the one that the folder knows", { key: publicKeyText(other), added: ["a"] }, []],
  ["is of another cluster", { key: publicKeyText(other), cluster: "c1" }, []],
  ["expects another key for the folder's agent", { links: unknownB }, [/the leader a knows another b/]],
])("the leader %s", (_, given, expected) => {
  const dataFolder = join(temporaryFolder(), "b");
  createDataFolder(dataFolder, { agent: "b" });
  const { cluster, publicKey } = readIdentity(dataFolder);
  const keys = new PeerKeys(dataFolder, { schedule() {}, failed() {}, revoked() {}, refused() {} });
  keys.admit(agentId("a"), known);
  const links = [{ id: "b", up: false, key: publicKeyText(publicKey) }];
  const report = { cluster: clusterIdText(cluster), key: publicKeyText(known), links, ...given };
  const views = [
    running("a", { report }),
    silent("b"),
    running("b", { report: { key: publicKeyText(other) } }),
  ];
  expect(issuesIn(idleFolderFindings({ id: agentId("b"), address: "", dataFolder }, views))).toEqual(
    expected,
  );
});
