import { describe, expect, it } from "vitest";
import { limits } from "./limits.ts";

describe("limits", () => {
  it("are whole numbers from 1 to 2^32", () => {
    for (const [name, value] of Object.entries(limits)) {
      expect({ name, fits: Number.isInteger(value) && value >= 1 && value < 2 ** 32 }).toEqual({
        name,
        fits: true,
      });
    }
  });

  it("have names that end in Max or Bytes", () => {
    for (const name of Object.keys(limits)) expect(name).toMatch(/(Max|Bytes)$/);
  });

  it.each([
    ["a key and a value of half a mebibyte", 4096 + limits.mapKeyBytesMax + 512 * 1024, "entryBytesMax"],
    [
      "every configuration",
      (2 * limits.votersMax + limits.learnersMax) * 2 * limits.addressBytesMax,
      "entryBytesMax",
    ],
    ["every entry", limits.entryBytesMax, "batchBytesMax"],
    ["the commands of one turn", limits.commandsPerTurnMax, "batchEntriesMax"],
    ["every batch", limits.batchBytesMax, "uncommittedBytesMax"],
    ["a client's batch, with its overhead", 2 * limits.batchBytesMax, "clientFrameBytesMax"],
    ["every record", 2 * limits.batchBytesMax, "blockBytesMax"],
    ["every block, beside its directory", 2 * limits.blockBytesMax, "segmentBytes"],
    ["every message", 2 * limits.entryBytesMax, "frameBytesMax"],
    ["a piece of a snapshot", 2 * limits.snapshotPieceBytesMax, "frameBytesMax"],
    ["a page of changes", limits.mapRangeBytesMax + limits.entryBytesMax + 1024, "frameBytesMax"],
    ["an answer to a watcher", limits.entryBytesMax + limits.watchAnswerBytesMax, "frameBytesMax"],
    ["a reply", limits.replyBytesMax + limits.entryBytesMax, "frameBytesMax"],
    ["every ledger", limits.ledgerBytesMax + limits.deltasBytesMax + 1, "frameBytesMax"],
    [
      "a message of an exchange",
      limits.exchangeMembersMax * (limits.metadataBytesMax + 2 * limits.addressBytesMax + 256) + 1,
      "frameBytesMax",
    ],
    ["every member", limits.metadataBytesMax + limits.addressBytesMax + 2 * 64, "newsBytesMax"],
    ["a message to a follower", limits.appendBytesMax, "inFlightBytesMax"],
    ["what one input sends", limits.inFlightAppendsMax * limits.votersMax, "laneEffectsMax"],
    ["one session's answers", limits.sessionAnswersBytesMax, "answersBytesMax"],
    ["several of the largest answers", 32 * limits.entryBytesMax, "clientAnswersBytesMax"],
    ["one client's answers", limits.clientAnswersBytesMax, "agentAnswersBytesMax"],
    ["the client of every open session", limits.sessionsMax, "sessionRoutesMax"],
    ["the largest transaction", 4 * limits.entryBytesMax, "watchHistoryBytesMax"],
    ["the longest transaction", limits.mapTransactionKeysMax, "watchHistoryMax"],
    ["at least one value", limits.entryBytesMax, "mapConflictBytesMax"],
    [
      "a conflict with all its keys and values",
      limits.mapConflictBytesMax + limits.mapTransactionKeysMax * 2 * limits.mapKeyBytesMax,
      "replyBytesMax",
    ],
    ["a page of a map", limits.entryBytesMax + limits.mapRangeBytesMax, "replyBytesMax"],
  ] as const)("leave room for %s", (_, needed, limit) => {
    expect(needed).toBeLessThanOrEqual(limits[limit]);
  });

  it("make blocks and segments of whole sectors", () => {
    expect(limits.blockBytesMax % limits.sectorBytes).toBe(0);
    expect(limits.segmentBytes % limits.sectorBytes).toBe(0);
  });
});
