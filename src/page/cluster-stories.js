/** The stories that the page comes with, in the language of scenarios (docs/simulation.md). */

/** @param {string} title @param {number} agents @param {string} lines */
const story = (title, agents, lines) =>
  `title: ${title}\nagents: ${agents}\nclients: 0\nlatency: 20ms\nconnect clients${lines.replaceAll(/\n +/g, "\n")}`;

/** @type {Readonly<Record<string, { name: string, mechanism: string, story: string }>>} */
export const stories = {
  majority: {
    name: "Why a majority",
    mechanism: "raft",
    story: story(
      "Why a majority matters",
      4,
      `
      say "Four agents have to agree on one colour. First they elect a leader. It puts all requests into one order, so that all agents apply the same."
      expect a leader within 5s
      wait 200ms
      say "A client asks for red. The leader sends that to all, and it is decided once three of the four have stored it."
      put colour red at leader
      expect colour = red at all within 2s
      wait 200ms
      say "The network splits, two against two. One side is asked for green, the other for blue."
      partition {a1,a2} | {a3,a4}
      put colour green at a1
      put colour blue at a4
      expect colour = red at all for 400ms
      say "Neither side decides. If two of four were enough, both sides would decide, and differently. So they wait."
      expect colour = red at all for 500ms
      say "Now three reach each other. There can be only one such majority at a time, so it may decide."
      partition {a1,a2,a3} | a4
      expect colour = green at {a1,a2,a3} within 5s
      wait 200ms
      say "The last one comes back and catches up. Both requests have their place in one order, and all agree. Now choose an agent below, and break it."
      heal
      expect all have caught up within 5s
      wait 300ms`,
    ),
  },
  raft: {
    name: "Raft",
    mechanism: "raft",
    story: story(
      "Raft: the leader dies",
      5,
      `
      say "Raft. An agent that hears no leader for a while asks the others for their votes. With a majority, it leads."
      expect a leader within 5s
      wait 200ms
      put colour red at leader
      expect colour = red at all within 2s
      say "The leader is killed. Its heartbeats stop, and the first to notice starts an election."
      crash leader
      expect a new leader within 5s
      say "Only an agent with all decided entries can win, so red is not lost."
      wait 400ms
      say "The old leader starts again from its disk, finds a later term, and follows. The new one decides blue."
      restart old leader
      wait 200ms
      put colour blue at leader
      expect colour = blue at all within 5s`,
    ),
  },
  paxos: {
    name: "Multi-Paxos",
    mechanism: "paxos",
    story: story(
      "Multi-Paxos: an agent with an old log leads",
      5,
      `
      say "Multi-Paxos keeps the same log as Raft, and elects differently. a5 is cut off, and misses red."
      cut a5 <-> others
      expect a leader within 5s
      put colour red at leader
      expect colour = red at {a1,a2,a3,a4} within 2s
      wait 200ms
      say "Now only the links of a5 work. With Raft nobody could lead: a5 lacks red, and no other reaches a majority."
      link only a5 <-> others
      expect leader a5 within 10s
      say "Here a5 fetches the newest log from its voters first, and then leads."
      put colour blue at a5
      expect colour = blue at all within 5s`,
    ),
  },
  pbft: {
    name: "PBFT",
    mechanism: "pbft",
    story: story(
      "PBFT: the leader lies",
      4,
      `
      say "PBFT does not trust its leader. Each member tells every other what it was told, twice. That takes more messages and more time."
      wait 100ms
      put colour red at a1
      expect colour = red at all within 2s
      wait 350ms
      say "The leader lies: it gives a4 another proposal under the same number. Three of four have to sign the same one."
      let a1 lie
      put colour blue at a2
      wait 400ms
      say "So only one version can be decided. The others compare, and hold both versions with its signature: proof for an operator. It may lead on, since it can't split them."
      expect colour = blue at {a2,a3,a4} within 10s
      wait 300ms`,
    ),
  },
  gossip: {
    name: "Gossip",
    mechanism: "gossip",
    story: story(
      "Gossip: nobody waits",
      7,
      `
      say "Gossip has no leader. A write is answered at once, and each agent tells a few others."
      wait 100ms
      put colour red at a1
      expect colour = red at all within 5s
      wait 200ms
      say "The network splits, and both sides go on. Nobody waits, but they disagree."
      partition {a1,a2,a3} | others
      put colour green at a1
      wait 50ms
      put colour blue at a5
      wait 550ms
      say "Once they are linked again, the later write wins everywhere. Green was acknowledged, and is lost."
      heal
      expect colour = blue at all within 60s`,
    ),
  },
  voting: {
    name: "Voting",
    mechanism: "raft",
    story: story(
      "Voting: many opinions, one outcome",
      5,
      `
      say "Voting is for opinions. The ballots are entries of a Raft log, so all agents count the same ones."
      expect a leader within 5s
      wait 200ms
      say "Two vote yes, and one no. The ballots stay sealed, so that nobody just follows the others."
      vote yes at {a1,a2}
      vote no at a3
      wait 600ms
      say "A third yes is a majority of five. The last ballot can't change that, so the vote closes without it."
      vote yes at a4
      wait 500ms`,
    ),
  },
  attestation: {
    name: "Attestation",
    mechanism: "raft",
    story: story(
      "Attestation: signed checks",
      3,
      `
      say "Attestation is for facts that can be checked. A release needs the signed word of two of three agents."
      expect a leader within 5s
      wait 200ms
      say "a1 has checked the file, and affirms its hash. a2 denies. That is not enough."
      affirm at a1
      deny at a2
      wait 600ms
      say "a3 affirms, too. The two signatures are a certificate, which anybody can verify later, without the agents."
      affirm at a3
      wait 500ms`,
    ),
  },
  all: {
    name: "Side by side",
    mechanism: "all",
    story: story(
      "Side by side: the same trouble for all",
      4,
      `
      say "The same trouble for four mechanisms. First, a client asks each for red."
      wait 600ms
      put colour red at a1
      wait 400ms
      say "The network splits, two against two. One side is asked for green, the other for blue."
      partition {a1,a2} | {a3,a4}
      put colour green at a1
      wait 50ms
      put colour blue at a4
      wait 400ms
      say "The three logs make their clients wait. Gossip answers without asking the others, and is of two minds. That is the choice: delay, or disagreement."
      wait 500ms
      say "The network heals. All agree in the end. The figures say what each has paid for that."
      heal
      wait 1500ms`,
    ),
  },
};
