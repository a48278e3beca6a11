/** The commands of scenarios. docs/simulation.md explains them (a test compares the tables). */
import type { MemberStep } from "../../core/members.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import { forAll, formOf, type FormEntry, type FormArguments } from "./forms.ts";
import { pass, throughout, within, type ScenarioRun, type Wait } from "./run.ts";
import type { Actor, StoryRun } from "./story-run.ts";

/** Acts at once, and returns the waits that follow, in order. */
export type Command = FormEntry<(run: ScenarioRun, given: never) => Iterable<Wait> | void>;

function command<const Text extends string>(
  text: Text,
  act: (run: ScenarioRun, given: FormArguments<Text>) => Iterable<Wait> | void,
): Command {
  return { form: formOf("a command", text), act };
}

/** A command that is applied to one agent after the other. */
function forEach<const Text extends string>(
  text: Text,
  act: (run: ScenarioRun, agent: SimulatedAgent, given: FormArguments<Text>) => void,
): Command {
  return command(text, (run, given) => {
    const { agents } = given as unknown as { readonly agents: readonly SimulatedAgent[] };
    for (const agent of agents) act(run, agent, given);
  });
}

/** The steps that give these agents a role. */
function steps(kind: MemberStep["kind"], agents: readonly SimulatedAgent[]): readonly MemberStep[] {
  return agents.map(({ name }) => ({ kind, id: name }));
}

function setSlow(run: StoryRun, agent: Actor, isSlow: boolean): void {
  run.trace?.write("slow", agent.name, { isSlow });
  run.setSlow(agent, isSlow);
}

export const commands: readonly Command[] = [
  forAll(command("wait TIME", (_run, { time }) => [pass(time)])),
  forAll(
    command("expect CONDITIONS", (run, { conditions }) => [
      within(0, conditions.text, conditions.begin(run, "once")),
    ]),
  ),
  forAll(
    command("expect CONDITIONS within TIME", (run, { conditions, time }) => [
      within(time, conditions.text, conditions.begin(run, "once")),
    ]),
  ),
  forAll(
    command("expect CONDITIONS for TIME", (run, { conditions, time }) => [
      throughout(time, conditions.text, conditions.begin(run, "throughout")),
    ]),
  ),

  // ── processes ──
  forAll(forEach("crash AGENTS", (run, agent) => run.crash(agent))),
  forEach("lose power AGENTS", (run, agent) => run.faults.crash(agent, "powerFailure")),
  forAll(
    forEach("restart AGENTS", (run, agent) => {
      run.crash(agent);
      run.restart(agent);
    }),
  ),
  forAll(forEach("pause AGENTS", (run, agent) => run.pause(agent))),
  forEach("pause AGENTS for TIME", (run, agent, { time }) => run.pauseFor(agent, time)),
  forEach("suspend AGENTS", (run, agent) => run.pause(agent, "machine")),
  forAll(forEach("resume AGENTS", (run, agent) => run.resume(agent))),
  forEach("set clock AGENTS forward TIME", (_run, { clock }, { time }) => clock.jumpWall(time * 1_000_000)),
  forEach("set clock AGENTS back TIME", (_run, { clock }, { time }) => clock.jumpWall(-time * 1_000_000)),

  // ── disks ──
  forAll(
    forEach("hang disk AGENTS for TIME", (run, agent, { time }) => run.hangDisk(agent, time * 1_000_000)),
  ),
  forEach("fail sync AGENTS", (_run, { disk }) => disk.failNextSync("error")),
  forEach("fill disk AGENTS", (_run, { disks }) => {
    for (const disk of disks) disk.setCapacity(0);
  }),
  forEach("free disk AGENTS", (run, agent) => run.faults.disks.restoreDisks(agent)),
  forEach("corrupt AGENTS journal last", (run, agent) => run.faults.disks.rot(agent)),

  // ── links ──
  forAll(
    command("partition SIDES", (run, { sides }) => {
      run.partition((from, to) => sides.some((side) => side.includes(from) && side.includes(to)));
    }),
  ),
  forAll(
    command("link only LINKS", (run, { links }) => {
      run.partition((from, to) => links.some(([one, other]) => one === from && other === to));
    }),
  ),
  forAll(
    command("cut LINKS", (run, { links }) => {
      for (const [from, to] of links) run.setLost(from, to, true);
    }),
  ),
  forAll(
    command("mend LINKS", (run, { links }) => {
      for (const [from, to] of links) run.setLost(from, to, false);
    }),
  ),
  forAll(command("heal", (run) => run.heal())),
  forAll(forEach("slow down AGENTS", (run, agent) => setSlow(run, agent, true))),
  forAll(forEach("speed up AGENTS", (run, agent) => setSlow(run, agent, false))),
  forAll(forEach("let AGENTS lie", (run: StoryRun, agent) => run.lie(agent))),

  // ── leaders and members ──
  command("elect AGENT", (run, { agent }) => run.elect(agent)),
  command("transfer leadership to AGENT", (run, { agent }) => {
    run.roles.noteLeaderChange();
    run.leader?.transferLeadership(agent.name);
  }),
  forEach("campaign AGENTS", (_run, agent) => agent.campaign()),
  command("add AGENTS", (run, { agents }) => run.changeMembers(steps("voter", agents))),
  command("add AGENTS as learner/learners", (run, { agents }) => run.changeMembers(steps("learner", agents))),
  command("remove AGENTS", (run, { agents }) => run.changeMembers(steps("removed", agents))),
  command("change voters to AGENTS", (run, { agents }) => {
    const others = run.roles.all.filter((agent) => !agents.includes(agent));
    return run.changeMembers([...steps("voter", agents), ...steps("removed", others)]);
  }),

  // ── clients ──
  command("put KEY VALUE", (run, { key, value }) => [run.put(key, value)]),
  command("put KEY VALUE without waiting", (run, { key, value }) => void run.put(key, value)),
  command("get KEY", (run, { key }) => run.get(key, () => true)),
  command("get KEY expecting VALUE", (run, { key, value }) => run.get(key, (answer) => answer === value)),
  forAll(command("connect clients", (run) => void run.connectClients())),
  forAll(
    forEach("put KEY VALUE at AGENTS", (run, agent, { key, value = "nothing" }) =>
      run.putAt(agent, key, value),
    ),
  ),
  forEach("vote yes at AGENTS", (run, agent) => run.connectClients().cast(agent, "yes")),
  forEach("vote no at AGENTS", (run, agent) => run.connectClients().cast(agent, "no")),
  forEach("affirm at AGENTS", (run, agent) => run.connectClients().attest(agent, "affirm")),
  forEach("deny at AGENTS", (run, agent) => run.connectClients().attest(agent, "deny")),
  forAll(command("say VALUE", (run, { value = "" }) => run.trace?.write("say", undefined, { text: value }))),
];

/** These two enclose other lines. */
export const repeat: Pick<Command, "form"> = { form: formOf("a command", "repeat NUMBER times") };
export const end: Pick<Command, "form"> = { form: formOf("a command", "end") };
