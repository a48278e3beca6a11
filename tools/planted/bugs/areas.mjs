/** Bugs of areas. Those that give an area two holders are in `holders.mjs`. */
const inLine = {
  pitfall: 11,
  file: "src/state/area-line.ts",
  test: "src/state/areas.test.ts",
  unseen: "simulated clients ask for one set of areas at a time, and their order is not checked",
};

/** @type {readonly import("../bugs.mjs").PlantedBug[]} */
export const areaBugs = [
  {
    ...inLine,
    bug: "a lost area can be renewed",
    file: "src/state/areas.ts",
    text: 'return { kind: own === undefined ? "lost" : "held" };',
    becomes: 'return { kind: "held" };',
    unseen: "five minutes of seeds did not show it",
    title: "S40: are not renewed once their time is over",
  },
  {
    ...inLine,
    bug: "a request for areas passes earlier ones",
    text: "other.turn < request.turn",
    becomes: "false",
    title: "S41: wait behind an earlier one that overlaps, though their own areas are free",
  },
  {
    ...inLine,
    bug: "a request for areas waits behind one that waits for it",
    text: " && !behind.has(other.holder)",
    becomes: "",
    title: "S41: go before an earlier one that waits for their own client, also through another",
  },
  {
    ...inLine,
    bug: "a circle of waiting for areas is not refused",
    text: "if (path !== undefined) return [request.holder, ...path];",
    becomes: "",
    title: "S42: that would close a circle are refused, and it is named",
  },
  {
    ...inLine,
    bug: "a request that waits for areas overlooks later ones",
    text: "known ? added : requests",
    becomes: "known ? added.slice(0, 0) : requests",
    title: "get the same answers from an agent that has just restarted, and so has no earlier line",
  },
];
