/**
 * Goal: programs in Python are as safe as others, with `examples/quorate.py` alone. Method: they use three agents, of which
 * we kill one. We also kill and suspend the programs.
 */
import { execFileSync, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";

import { root, Running, Workplace } from "../cli/harness.ts";
import { temporaryFolder } from "../support/runtime.ts";

let place: Workplace;
let agents: readonly number[];
const programs: Running[] = [];

beforeAll(async () => {
  place = new Workplace();
  ({ pids: agents } = await place.up("--agents", "3"));
});
afterAll(async () => {
  for (const { child } of programs) child.kill("SIGKILL");
  await place[Symbol.asyncDispose]();
});

function python(...lines: readonly string[]): Running {
  const code = ["import os, time", "from quorate import *", "q = Quorate()", ...lines].join("\n");
  const env = { ...process.env, PYTHONPATH: join(root, "examples"), PYTHONDONTWRITEBYTECODE: "1" };
  const program = new Running(spawn("python3", ["-u", "-c", code], { cwd: place.folder, env }));
  programs.push(program);
  return program;
}

async function outputOf(program: Running): Promise<string> {
  expect({ code: await program.exited, stderr: program.stderr }).toEqual({ code: 0, stderr: "" });
  return program.stdout.trim();
}

test("two processes never hold one lock together, also when an agent dies", { timeout: 60_000 }, async () => {
  const turns = [
    "for turn in range(20):",
    "  with q.lock('deploy') as lease:",
    "    os.close(os.open('inside', os.O_CREAT | os.O_EXCL))",
    "    open('tokens', 'a').write(f'{lease.token}\\n')",
    "    time.sleep(0.01)",
    "    os.remove('inside')",
    "    print(turn)",
  ];
  const both = [python(...turns), python(...turns)];
  await both[0]?.shows(/^3$/m);
  process.kill(agents[0] as number, "SIGKILL");
  await Promise.all(both.map(outputOf));
  const tokens = readFileSync(join(place.folder, "tokens"), "utf8").trim().split("\n").map(Number);
  expect(tokens).toHaveLength(40);
  expect(tokens).toEqual([...new Set(tokens)].toSorted((a, b) => a - b));
});

test("an action runs once, though two processes ask for it, and one that failed is in doubt", async () => {
  const refund = [
    "def pay(args):",
    "  open('paid', 'a').write('x')",
    "  time.sleep(0.2)",
    "  return args['cents']",
    "print(q.once('refunds/1017', {'cents': 5}, pay))",
  ];
  expect(await Promise.all([python(...refund), python(...refund)].map(outputOf))).toEqual(["5", "5"]);
  expect(readFileSync(join(place.folder, "paid"), "utf8")).toBe("x");
  const doubt = python(
    "try: q.once('mail', 1, lambda _: 1 / 0, ttl=1)",
    "except ZeroDivisionError: pass",
    "try: q.once('mail', 1, print)",
    "except QuorateError as error: print(error.code, error.outcome, error.found['kind'])",
  );
  expect(await outputOf(doubt)).toBe("CONFLICT notDone inDoubt");
});

test("the lock of a killed or stopped holder is free after its TTL, and the stopped one learns of it", async () => {
  const hold = (name: string): Running =>
    python(
      `with q.lock('${name}', ttl=3) as lease:`,
      "  print('has it')",
      "  while not lease.lost: time.sleep(0.01)",
    );
  const [killed, stopped] = [hold("one"), hold("two")];
  await Promise.all([killed.shows(/has it/), stopped.shows(/has it/)]);
  killed.child.kill("SIGKILL");
  stopped.child.kill("SIGSTOP");
  await outputOf(python("for name in ('one', 'two'):", "  with q.lock(name, wait=15): pass"));
  stopped.child.kill("SIGCONT");
  expect(await stopped.exited).toBe(1);
  expect(stopped.stderr).toContain("LEASE_LOST");
});

test("a process that stood still while it was granted a lock or a gate does not act on that grant", async () => {
  const program = python(
    "def pause(meanwhile):",
    "  def late(*request, **query):",
    "    del q.ask",
    "    answer = q.ask(*request, **query)",
    "    meanwhile(Quorate())",
    "    return answer",
    "  q.ask = late",
    "pause(lambda other: other.ask('PUT', '/v1/leases/paused', claim='other', wait='10s'))",
    "try:",
    "  with q.lock('paused', wait=0, ttl=1): print('inside')",
    "except QuorateError as error: print(error.code)",
    "def rerun(other):",
    "  try: other.once('paused', 1, print)",
    "  except QuorateError as error: other.ask('POST', '/v1/gates/paused/resolve', {'token': error.found['token']})",
    "  other.once('paused', 1, lambda _: 'by the other')",
    "pause(rerun)",
    "print(q.once('paused', 1, lambda _: 'twice', ttl=3))",
  );
  expect(await outputOf(program)).toBe("CONFLICT\nby the other");
});

test("a forked child that leaves the block frees nothing of its parent's, and holds no lock", async () => {
  const program = python(
    "def fork(error, lease=None):",
    "  if os.fork(): return os.wait()",
    "  if lease: print(lease.lost)",
    "  raise error",
    "def refusal(call):",
    "  try: call()",
    "  except QuorateError as error: print(error.code)",
    "with q.lock('forked') as lease:",
    "  fork(SystemExit, lease)",
    "  refusal(q.lock('forked', wait=0).__enter__)",
    "q.add('forked', 1)",
    "with q.take('forked'): fork(SystemExit)",
    "def action(args):",
    "  fork(NothingDone)",
    "  refusal(lambda: q.once('forked', 1, print, wait=0))",
    "with suppress(NothingDone): q.once('forked', 1, action)",
  );
  expect(await outputOf(program)).toBe("True\nCONFLICT\nCONFLICT");
});

test("a lock is lost once its block has ended, and an eviction shows at that end", async () => {
  const program = python(
    "with q.lock('evicted') as lease: pass",
    "print(lease.lost)",
    "try:",
    "  with q.lock('evicted') as lease: q.ask('POST', '/v1/leases/evicted/evict', {'token': lease.token})",
    "except QuorateError as error: print(error.code)",
  );
  expect(await outputOf(program)).toBe("True\nLEASE_LOST");
});

test("a lease whose time is over counts as lost, but is renewed until the agents say that it is", async () => {
  const program = python(
    "tokens = [7, 7, 8]",
    "lease = Lease(7, 0.03, 0, lambda: {'token': tokens.pop(0)})",
    "lease._thread.join()",
    "print(tokens, lease.lost)",
  );
  expect(await outputOf(program)).toBe("[] True");
});

test("Ctrl-C uses up no attempt of a task", async () => {
  const work = python(
    "q.add('interrupted', 'ann')",
    "try:",
    "  with q.take('interrupted') as task: raise KeyboardInterrupt()",
    "except KeyboardInterrupt: pass",
    "with q.take('interrupted', wait=0) as task: print(task['value'])",
  );
  expect(await outputOf(work)).toBe("ann");
});

test("a task that fails is tried again", async () => {
  const work = python(
    "q.add('mail/letters', 'ann')",
    "try:",
    "  with q.take('mail/letters', wait=0) as task: raise ValueError('no stamp' * 100)",
    "except ValueError: pass",
    "with q.take('mail/letters') as task: print(task['value'], task['attempt'])",
    "with q.take('mail/letters', wait=0.1) as task: print(task)",
  );
  expect(await outputOf(work)).toBe("ann 2\nNone");
});

test("a lock is renewed at another agent if the first one hangs", { timeout: 60_000 }, async () => {
  const program = python(
    "import socket",
    "hanging = socket.create_server(('127.0.0.1', 0))",
    "with q.lock('kept', ttl=6) as lease:",
    "  q._agents.insert(0, f'http://127.0.0.1:{hanging.getsockname()[1]}')",
    "  time.sleep(6)",
    "print(q._agents[0].endswith('.sock'))",
  );
  expect(await outputOf(program)).toBe("True");
});

test("errors say what happened, in any working folder", async () => {
  const program = python(
    "try: Quorate(group='mian').get('k')",
    "except QuorateError as error: print(error.code)",
    "os.chdir('/')",
    "try: q.once('large', 1, lambda _: 1234567890123456789)",
    "except QuorateError as error: print(error.code, error.outcome, error.found['receipt'])",
    "try: q.once('bytes', 1, lambda _: b'paid')",
    "except QuorateError as error: print(error.code, error.outcome, error.found['receipt'])",
    "try: Quorate('127.0.0.1:7101')",
    "except QuorateError as error: print(error.detail)",
    "import quorate, ssl",
    "ssl.SSLContext.load_verify_locations = lambda *_: None",
    "try: Quorate(keys=quorate.__file__)",
    "except QuorateError as error: print(error.code)",
    "def distrust(_): raise ssl.SSLCertVerificationError()",
    "quorate._Connection.connect = distrust",
    "try: q.get('k')",
    "except QuorateError as error: print('keys' in error.hint)",
  );
  expect(await outputOf(program)).toBe(
    "NOT_FOUND\nBAD_VALUE unknown 1234567890123456789\nBAD_VALUE unknown b'paid'\n127.0.0.1:7101 is no URL.\nBAD_OPTION\nTrue",
  );
});

test("stopped agents don't hide the answer of another, nor fail a system without Unix sockets", async () => {
  const program = python(
    "def problem(client):",
    "  try: client.get('k')",
    "  except QuorateError as error: print(error.code, error.detail)",
    "import http.server",
    "class Agent(http.server.BaseHTTPRequestHandler):",
    "  log_message = lambda *_: None",
    "  def do_GET(self):",
    "    self.send_response(503), self.end_headers()",
    "    self.wfile.write(json.dumps(dict(code='DISK_FULL', detail='No room.', hint='', outcome='notDone')).encode())",
    "full = http.server.HTTPServer(('127.0.0.1', 0), Agent)",
    "threading.Thread(target=full.serve_forever, daemon=True).start()",
    "problem(Quorate(f'http://127.0.0.1:{full.server_port} stopped/agent.sock'))",
    "del socket.AF_UNIX",
    "problem(Quorate())",
  );
  expect(await outputOf(program)).toBe("DISK_FULL No room.\nCANNOT_CONNECT No agent was found.");
});

test("agents are reached from a removed folder, at a long path, and if they start later", async () => {
  const program = python(
    "later = Path('x' * 120, 'later').absolute()",
    "later.mkdir(parents=True), (later / 'identity.json').touch()",
    "os.environ['QUORATE_DATA'] = str(later.parent)",
    "early = Quorate()",
    "q.put('far', 1), (later / 'agent.sock').symlink_to(q._agents[0])",
    "os.mkdir('gone'), os.chdir('gone'), os.rmdir('../gone')",
    "print(q.get('far'), early.get('far'))",
    "import socket, sys",
    // macOS has no /proc.
    "sys.platform, connect = 'darwin', socket.socket.connect",
    "socket.socket.connect = lambda self, path: connect(self, path.replace('/proc/', '/none/'))",
    "print(early.get('far'))",
  );
  expect(await outputOf(program)).toBe("1 1\n1");
});

test("a connection has the port of its scheme, and the time that its caller gives", async () => {
  const program = python(
    "import quorate",
    "def show(connection): raise SystemExit(print(connection.port, connection.timeout))",
    "quorate._Connection.connect = show",
    "Quorate('https://localhost/quorate').ask('GET', '/v1/map', wait='30s', seconds=40)",
  );
  expect(await outputOf(program)).toBe("443 40");
});

test("an error can be pickled, and an outage at the end of a block never says notDone", async () => {
  const program = python(
    "import pickle",
    "with q.lock('outage'): q._agents = []",
    "q = Quorate()",
    "q.add('outage', 1)",
    "try:",
    "  with q.take('outage'): q._agents = []",
    "except QuorateError as error: print(pickle.loads(pickle.dumps(error)).outcome)",
  );
  expect(await outputOf(program)).toBe("unknown");
});

test("a gate is free again if its action did nothing, or if the answer to begin was lost", async () => {
  const program = python(
    "def fail(args): raise NothingDone()",
    "try: q.once('idle', 1, fail)",
    "except NothingDone: print(q.once('idle', 1, lambda args: 'ran', wait=0))",
    "ask = q.ask",
    "def lossy(*request, **query):",
    "  q.ask = ask",
    "  ask(*request, **query)",
    "  raise QuorateError('TIMEOUT', '', '', 'unknown')",
    "q.ask = lossy",
    "try: q.once('lost', 1, print)",
    "except QuorateError: print(q.once('lost', 1, lambda args: 'ran', wait=0))",
  );
  expect(await outputOf(program)).toBe("ran\nran");
});

test("a gate is renewed without its arguments, and in doubt as soon as its action raises", async () => {
  const program = python(
    "ask, renewals = q.ask, []",
    "def noting(*request, **query):",
    "  answer = ask(*request, **query)",
    "  if request[1].endswith('renew'): renewals.append(answer['name'])",
    "  return answer",
    "def change(args):",
    "  args.clear()",
    "  while not renewals: time.sleep(0.05)",
    "  return renewals[0]",
    "q.ask = noting",
    "print(q.once('changed', {'cents': 5}, change, ttl=6))",
    "try: q.once('raised', 1, lambda args: 1 / 0, ttl=3600)",
    "except ZeroDivisionError: print(ask('GET', '/v1/gates/raised')['kind'])",
  );
  expect(await outputOf(program)).toBe("changed\ninDoubt");
});

test("a caller whose grant has expired during a pause asks again, and corrects only with its first request", async () => {
  const program = python(
    "ask, corrects = q.ask, []",
    "def pausing(*request, **query):",
    "  if request[1].endswith('begin'): corrects.append(query['corrects'])",
    "  answer = ask(*request, **query)",
    "  while len(corrects) == 1 and ask('GET', '/v1/gates/late')['kind'] != 'inDoubt': time.sleep(0.1)",
    "  return answer",
    "q.ask = pausing",
    "print(q.once('late', 1, lambda args: 'ran', ttl=2), corrects[:2])",
  );
  expect(await outputOf(program)).toBe("ran ['true', 'false']");
});

test("an action gets the arguments that were sent, though the caller changes them meanwhile", async () => {
  const program = python(
    "order, ask = {'cents': 100}, q.ask",
    "def changing(*request, **query):",
    "  try: return ask(*request, **query)",
    "  finally: order['cents'] = 99900",
    "q.ask = changing",
    "print(q.once('copied', order, lambda args: args['cents']))",
  );
  expect(await outputOf(program)).toBe("100");
});

test("a caller does not run unapproved if its request is forgotten between two of its questions", async () => {
  const program = python(
    "ask = q.ask",
    "try: ask('POST', '/v1/gates/dropped/begin', {'args': 1, 'approvers': ['ann']})",
    "except QuorateError: pass",
    "def forgetting(*request, **query):",
    "  if 'wait' in query: ask('DELETE', '/v1/gates/dropped')",
    "  return ask(*request, **query)",
    "q.ask = forgetting",
    "try: q.once('dropped', 1, print)",
    "except QuorateError as error: print(error.found['kind'])",
  );
  expect(await outputOf(program)).toBe("forgotten");
});

test("a value may have 900 KB of letters beyond ASCII", async () => {
  const program = python(
    String.raw`text = '\u65e5' * 300_000`,
    "q.put('long', text)",
    "print(q.get('long') == text)",
  );
  expect(await outputOf(program)).toBe("True");
});

test("a wait for approval does not go on in another cluster, which lacks the rule", async () => {
  await using other = new Workplace();
  await other.up();
  const program = python(
    "q.ask('PUT', '/v1/gate-rules/approved', {'approvers': ['ann'], 'needed': 1})",
    `os.chdir(${JSON.stringify(other.folder)})`,
    "ask = q.ask",
    "def moving(*request, **query):",
    "  q.ask = Quorate().ask",
    "  return ask(*request, **query)",
    "q.ask = moving",
    "try: q.once('approved', 1, print)",
    "except QuorateError as error: print(error.code, error.outcome)",
  );
  expect(await outputOf(program)).toBe("COMPACTED notDone");
});

test("NothingDone of an inner gate does not free the outer one, whose action has begun", async () => {
  const program = python(
    "def fail(args): raise NothingDone()",
    "try: q.once('outer', 1, lambda args: q.once('inner', 1, fail))",
    "except NothingDone: print(q.once('inner', 1, lambda args: 'ran', wait=0))",
    "try: q.once('outer', 1, lambda args: print('twice'), wait=0)",
    "except QuorateError as error: print(error.code)",
  );
  expect(await outputOf(program)).toBe("ran\nCONFLICT");
});

test("a linked worktree uses the agents of the main one", async () => {
  const linked = join(temporaryFolder(), "linked");
  const git = (...args: string[]) => execFileSync("git", args, { cwd: place.folder, stdio: "ignore" });
  git("init");
  git("-c", "user.name=a", "-c", "user.email=a@example.com", "commit", "--allow-empty", "-m", "first");
  git("worktree", "add", linked);
  const program = python(
    "q.put('tree', 1)",
    `os.chdir(${JSON.stringify(linked)})`,
    "print(Quorate().get('tree'))",
    "os.mkdir('submodule'), os.chdir('submodule'), Path('.git').write_text('gitdir: ../elsewhere')",
    "print(Quorate().get('tree'))",
  );
  expect(await outputOf(program)).toBe("1\n1");
});

test("a refusal after an unanswered try does not say notDone", async () => {
  const program = python(
    "import socket",
    "hanging = socket.create_server(('127.0.0.1', 0))",
    "q._agents.insert(0, f'http://127.0.0.1:{hanging.getsockname()[1]}')",
    "try: q.ask('PUT', '/v1/map/k', 1, group='elsewhere', seconds=1)",
    "except QuorateError as error: print(error.code, error.outcome)",
  );
  expect(await outputOf(program)).toBe("NOT_FOUND unknown");
});

test("a request goes to the next agent if a proxy answers with an error of its own, and keeps its prefix", async () => {
  const program = python(
    "import http.server, threading",
    "class Proxy(http.server.BaseHTTPRequestHandler):",
    "  def do_GET(self):",
    "    print(self.path.split('?')[0])",
    "    if 'json' in self.path: self.error_message_format = '{\"message\": \"%(message)s\"}'",
    "    self.send_error(502)",
    "  def log_message(*_): pass",
    "proxy = http.server.HTTPServer(('127.0.0.1', 0), Proxy)",
    "threading.Thread(target=proxy.serve_forever, daemon=True).start()",
    "q._agents[:0] = [f'http://127.0.0.1:{proxy.server_port}{prefix}' for prefix in ('', '/json/')]",
    "print(q.get('absent'))",
  );
  expect(await outputOf(program)).toBe("/v1/map/absent\n/json/v1/map/absent\nNone");
});
