/** Signatures as only a liar makes them: pitfall 68. */
const unseen = "liars of the simulator sign with honest keys, and all members have the same library there";
const test = "src/platform/cryptography.test.ts";

/** @type {readonly import("../bugs.mjs").PlantedBug[]} */
export const signatureBugs = [
  {
    pitfall: 68,
    bug: "a library judges by rules of its own",
    file: "src/browser/cryptography.ts",
    text: "isSigningKey(key) && isSigned(key, message, signature);",
    becomes: "ed25519.verify(signature, message, key, { zip215: false });",
    unseen,
    test,
    title: "pitfall 68: B18: agree on crafted signatures, so that a Byzantine member can't split the group",
  },
  {
    pitfall: 68,
    bug: "any point is a key",
    file: "src/core/cryptography.ts",
    text: "y < fieldOrder && !smallOrderPoints.has(y);",
    becomes: "y >= 0n;",
    unseen,
    test,
    title: "pitfall 68: B18: reject keys of small order, for which anybody can sign",
  },
];
