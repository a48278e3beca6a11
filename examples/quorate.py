"""Quorate for Python 3.9 or newer. Copy this file: it needs nothing else. An agent has to run: `quorate up --detach`."""
from __future__ import annotations

import copy
import json
import os
import re
import socket
import ssl
import sys
import tempfile
import threading
import time
import uuid
from contextlib import contextmanager, suppress
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any, Callable, Iterator, Optional
from urllib.parse import quote, urlencode, urlsplit

DAY = 86400.0
OUTAGES = ("CANNOT_CONNECT", "CLOSED", "NO_QUORUM", "TIMEOUT")
KEYS_HINT = "Give `keys`: a file of `quorate keys --client`, or with a token the agents' authority.crt."


class QuorateError(Exception):
    """`outcome` is "notDone", or "unknown" if it may have taken effect. `found`: what is there instead."""

    def __init__(self, code: str, detail: str, hint: str, outcome: str, found: Any = None, **_: Any) -> None:
        super().__init__(f"{detail} {hint} ({code})")
        self.code, self.detail, self.hint, self.outcome, self.found = code, detail, hint, outcome, found or {}

    def __reduce__(self) -> Any:
        """`multiprocessing` pickles the errors of its workers."""
        return type(self), (self.code, self.detail, self.hint, self.outcome, self.found)


class NothingDone(Exception):
    """Raise it from the action of `once` if certainly nothing was done, a new one each time. The next caller may then run the action."""

    # It releases only the innermost gate: an action around that gate may have done something before.
    _isSpent = False


class Quorate:
    """
    `url`: addresses of agents, with spaces between them. Default: QUORATE_URL, or the agents of this folder.
    `token`: default QUORATE_ACCESS_TOKEN. `keys`: for https, your file of keys, or with a token the authority's certificate.
    """

    def __init__(self, url: str = "", name: str = "", group: str = "", token: str = "", keys: str = "") -> None:
        self._agents = (url or os.environ.get("QUORATE_URL", "")).split() or _sockets()
        if bare := next((agent for agent in self._agents if re.fullmatch(r"[^/]+:\d+", agent)), None):
            raise QuorateError("BAD_OPTION", f"{bare} is no URL.", "Put http:// before it, or https:// for agents with keys.", "notDone")
        token = (token or os.environ.get("QUORATE_ACCESS_TOKEN", "")).strip()
        self._proof = {"Authorization": f"Bearer {token}"} if token else {}
        self._keys = _Keys(keys, bool(token)) if keys else None
        # A token or a certificate has a name of its own.
        name = name or ("" if token or keys else "python")
        self._common = {key: value for key, value in (("group", group), ("as", name)) if value}

    def get(self, key: str) -> Any:
        """None if there is no such key."""
        return next(self.watch(key))

    def watch(self, key: str) -> Iterator[Any]:
        """Yields the value, then the latest one after changes. It may skip some."""
        query, version = {}, -1
        while True:
            try:
                found = self.ask("GET", f"/v1/map/{quote(key)}", **query)
            except QuorateError as error:
                if error.code != "NOT_FOUND" or "next" not in error.found:
                    raise
                found = {"value": None, "version": 0, **error.found}
            if found["version"] != version:
                yield found["value"]
            query, version = {"from": found["next"], "wait": "10s"}, found["version"]

    def put(self, key: str, value: Any, version: Optional[int] = None) -> int:
        """Returns the new version. `version`: write only if the key has this one; 0: if it is absent."""
        query = {} if version is None else {"version": version}
        return self.ask("PUT", f"/v1/map/{quote(key)}", value, **query)["version"]

    @contextmanager
    def lock(self, name: str, wait: float = DAY, ttl: float = 30) -> Iterator[Lease]:
        """Holds the lock during the block, and raises at its end if it was lost. A paused process may lose it: see `Lease.token`."""
        path, claim, pid = f"/v1/leases/{quote(name)}", uuid.uuid4().hex, os.getpid()
        try:
            with self._held(wait, ttl, "PUT", path, claim=claim) as (_, lease):
                yield lease
                lease.check()
        finally:
            answer = self._give_back(pid, "DELETE", path, claim=claim)
        # The lock ended before its TTL, so somebody has evicted it since the last renewal.
        if answer and not answer["released"] and _now() < lease._until:
            raise _lost()

    def once(self, name: str, args: Any, action: Callable[[Any], Any], wait: float = DAY, ttl: float = 30) -> Any:
        """Returns what `action(args)` returned, now or when it ran before. In doubt if that raises, except for `NothingDone`."""
        path, claim, begun = f"/v1/gates/{quote(name, safe='')}", uuid.uuid4().hex, None
        pid, until = os.getpid(), _now() + wait
        # Another thread may change `args` while we wait for their approval. What can't be copied is no JSON, and is refused below.
        with suppress(TypeError):
            args = copy.deepcopy(args)
        # After somebody has resolved the gate, a repeated `begin` would ask for approval again, or start another run.
        asking = {"claim": claim, "corrects": "true", "renewal": f"{path}/renew"}
        try:
            with self._held(wait, ttl, "POST", f"{path}/begin", {"args": args}, **asking) as (begun, _):
                return begun["receipt"] if begun["kind"] == "alreadyRan" else self._finish(path, claim, action(args))
        except BaseException as error:
            # Without an answer, we may hold the gate. Withdraw, or it will be in doubt.
            isUnanswered = begun is None and getattr(error, "outcome", "unknown") == "unknown"
            isIdle = isinstance(error, NothingDone) and not error._isSpent
            if isIdle:
                error._isSpent = True
            # Our own grant may have expired while this process was paused.
            isInDoubt = begun is None and isinstance(error, QuorateError) and error.found.get("kind") == "inDoubt"
            if isUnanswered or isIdle or isInDoubt:
                answer = self._give_back(pid, "POST", f"{path}/withdraw", claim=claim, timeout="1s", seconds=2)
                if isInDoubt and answer and answer["withdrawn"]:
                    if _now() < until:
                        return self.once(name, args, action, until - _now(), ttl)
                    raise QuorateError("TIMEOUT", "The answer came too late.", "Call again.", "notDone") from None
            elif begun is not None:
                because = {"because": ascii(error)[:80]}
                self._give_back(pid, "POST", f"{path}/doubt", because, claim=claim, timeout="1s", seconds=2)
            raise

    def _finish(self, path: str, claim: str, receipt: Any) -> Any:
        until = _now() + 60
        while True:
            try:
                self.ask("POST", f"{path}/finish", {"receipt": receipt}, claim=claim)
                return receipt
            except QuorateError as error:
                if error.code not in OUTAGES or _now() >= until:
                    detail, hint = "The action has run, but its receipt may not be stored.", "See `quorate gates`."
                    if error.code == "CONFLICT":
                        detail, hint = "The action has run, but somebody has resolved the gate as not run, or has replaced the cluster.", "It may have run twice."
                    raise QuorateError(error.code, detail, hint, "unknown", {"receipt": receipt}) from error
                time.sleep(0.5)

    def add(self, queue: str, value: Any, **options: Any) -> int:
        """Returns the task's id."""
        return self.ask("POST", f"/v1/queues/{quote(queue, safe='')}/tasks", {"value": value, **options})["id"]

    @contextmanager
    def take(self, queue: str, wait: float = DAY) -> Iterator[Any]:
        """The next task; None if none came. Done when the block ends, and tried again if that raises or is paused too long."""
        path, claim, until = f"/v1/queues/{quote(queue, safe='')}", uuid.uuid4().hex, _now() + wait
        while not (task := self.ask("POST", f"{path}/take", claim=claim, wait=_span(until))["task"]):
            if _now() >= until:
                yield None
                return
        mine, pid = {"id": task["id"], "token": task["token"]}, os.getpid()
        try:
            with self._held(0, 30, "POST", f"{path}/renew", mine):
                yield task
        except BaseException as error:
            delay = 1000 * 2 ** min(task["attempt"] - 1, 16)
            why = {"reason": repr(error)[:150], "delayMs": delay, "workerEnds": isinstance(error, KeyboardInterrupt)}
            self._give_back(pid, "POST", f"{path}/back", {**mine, **why})
            raise
        try:
            self.ask("POST", f"{path}/done", mine)
        except QuorateError as error:
            # The block has run.
            error.outcome = "unknown"
            raise

    def _give_back(self, pid: int, *request: Any, **query: Any) -> Any:
        """A forked child leaves the block too, while its parent `pid` may still be in it. None if there is no answer."""
        # If this fails, what we hold expires. An error would hide what became of the block.
        with suppress(QuorateError):
            return self.ask(*request, **query) if os.getpid() == pid else None

    @contextmanager
    def _held(self, wait: float, ttl: float, *request: Any, renewal: str = "", **query: Any) -> Iterator[tuple[Any, Lease]]:
        """Repeats the request until it is granted, and then in a thread, which renews what it was granted. `renewal`: another path for that."""
        query["ttl"], until = f"{ttl}s", _now() + wait
        while True:
            # Send a gate's first request without waiting: its refusal names the cluster. A restored cluster may lack the rule or the run.
            asked, waits = _now(), wait and query.get("corrects") != "true"
            try:
                answer = self.ask(*request, **query, **({"wait": _span(until)} if waits else {}))
            except QuorateError as error:
                mayPass = "remainingMs" in error.found or error.found.get("kind") in ("asking", "uncertified")
                if not mayPass or _now() >= until:
                    raise
                if error.found.get("kind") == "asking":
                    query["waited"] = "true"
                if "cluster" in error.found:
                    query["cluster"] = error.found["cluster"]
                continue
            finally:
                _repeats(query)
            # The grant may be as old as the request. After a wait in line, or a pause of this process, ask again.
            if _now() < asked + ttl / 3 or answer.get("kind") == "alreadyRan":
                break
            if asked > until + 20:
                raise QuorateError("TIMEOUT", "Each answer came too late.", "Give a longer ttl.", "unknown")
        if request[0] == "PUT":
            # Only renew: without its token, a lost lock would be taken again.
            query["token"] = answer["token"]
        if renewal:
            request, query = ("POST", renewal), {"claim": query["claim"], "ttl": query["ttl"]}
        lease = Lease(answer.get("token", 0), ttl, asked, lambda: self.ask(*request, **query, seconds=min(ttl / 4, 20)))
        try:
            yield answer, lease
        finally:
            lease.end()

    def ask(self, method: str, path: str, body: Any = ..., *, seconds: float = 20, **query: Any) -> Any:
        """Any request of /v1/openapi.json. Goes to the next agent if one is gone, or silent for `seconds`."""
        headers = {"Idempotency-Key": uuid.uuid4().hex, "Content-Type": "application/json", **self._proof}
        try:
            # Escapes would double the size of most non-ASCII text. Only lone surrogates need them.
            content = None if body is ... else json.dumps(body, allow_nan=False, ensure_ascii=False).encode(errors="backslashreplace")
        except (TypeError, ValueError) as error:
            raise QuorateError("BAD_VALUE", f"{error}.", "Give a value that JSON can hold.", "notDone") from error
        hint = "Start one with `quorate up --detach`, or say where one is."
        problem = {"code": "CANNOT_CONNECT", "detail": "No agent was found.", "hint": hint, "outcome": "notDone"}
        unknown = {}
        # Twice: an agent closes the connections of a client whose role has changed.
        for agent in self._agents * 2:
            connection, sent = _Connection(agent, self._keys and self._keys.context(), seconds), False
            try:
                connection.connect()
                sent = True
                target = f"{connection.prefix}{path}?{urlencode({**self._common, **query})}"
                connection.request(method, target, content, headers)
                response = connection.getresponse()
                text = response.read()
                if response.status >= 300 and b'"outcome"' not in text:
                    # The error of a proxy: an agent may have got the request.
                    raise HTTPException(f"{response.status} {response.reason}")
                answer = json.loads(text)
                if response.status not in (503, 504):
                    # Begin with this agent next time: the ones before it may still hang.
                    self._agents = [agent, *(other for other in self._agents if other != agent)]
                    if response.status < 400:
                        return answer
                    raise QuorateError(**{**answer, **unknown})
                problem = answer
                unknown = {"outcome": "unknown"} if answer["outcome"] == "unknown" else unknown
            except (OSError, HTTPException, json.JSONDecodeError) as error:
                if problem["code"] == "CANNOT_CONNECT":
                    advice = KEYS_HINT if isinstance(error, ssl.SSLCertVerificationError) else problem["hint"]
                    problem = {**problem, "detail": f"{agent} does not answer: {error!r}.", "hint": advice}
                unknown = {"outcome": "unknown"} if sent else unknown
            finally:
                connection.close()
            if unknown:
                _repeats(query)
        if unknown:
            # The agent's hint speaks of one try, or of a request id, which the caller does not have.
            unknown["hint"] = "It may have taken effect: find out before you repeat it. See `quorate doctor`."
        raise QuorateError(**{**problem, **unknown})


class Lease:
    """`token`: give it to what you change, which can then refuse lower ones than it has seen."""

    def __init__(self, token: int, ttl: float, asked: float, renew: Callable[[], Any]) -> None:
        self.token, self._ttl, self._renew = token, ttl, renew
        self._until, self._ended = asked + ttl * 0.9, threading.Event()
        self._pid, self._thread = os.getpid(), threading.Thread(target=self._keep, daemon=True)
        self._thread.start()

    @property
    def lost(self) -> bool:
        """Also after the block, and in a forked child, which can't know when its parent leaves the block."""
        return _now() > self._until or self._ended.is_set() or os.getpid() != self._pid

    def check(self) -> None:
        if self.lost:
            raise _lost()

    def end(self) -> None:
        self._ended.set()
        self._thread.join()

    def _keep(self) -> None:
        """Keeps renewing after the local deadline, since the block may still work. After a sleep, the agents still have the claim."""
        while not self._ended.wait(self._ttl / 3) and self._until:
            asked = _now()
            try:
                if self._renew().get("token", self.token) != self.token:
                    self._until = 0
                elif asked <= self._until:
                    self._until = asked + self._ttl * 0.9
            except QuorateError as error:
                if error.code in ("CONFLICT", "LEASE_LOST"):
                    self._until = 0


class _Keys:
    """A file of keys. We read it again once it is replaced, so a renewal needs no restart. It must have one certificate of ours."""

    def __init__(self, path: str, has_token: bool) -> None:
        self._path, self._has_token = os.path.abspath(path), has_token
        self._held = self._stamp(), self._read()

    def context(self) -> ssl.SSLContext:
        # Keep the old keys while the file is missing or can't be loaded.
        with suppress(OSError, QuorateError):
            if (stamp := self._stamp()) != self._held[0]:
                self._held = stamp, self._read()
        return self._held[1]

    def _stamp(self) -> Any:
        found = os.stat(self._path)
        return found.st_ino, found.st_ctime_ns, found.st_size

    def _read(self) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self._path)
        # Trust an intermediate authority by itself, as agents do. Python 3.9 has no name for VERIFY_X509_PARTIAL_CHAIN.
        context.verify_flags |= 0x80000
        if not self._has_token:
            try:
                context.load_cert_chain(self._path)
            except ssl.SSLError as error:
                raise QuorateError("BAD_OPTION", f"{self._path} has no usable private key.", KEYS_HINT, "notDone") from error
        return context


class _Connection(HTTPConnection):
    """To http://host:port or https://host:port, with the path prefix of a proxy if any, or to the path of a Unix socket."""

    def __init__(self, agent: str, tls: Optional[ssl.SSLContext], seconds: float) -> None:
        self.default_port = 443 if agent.startswith("https:") else 80
        super().__init__(urlsplit(agent).netloc or "localhost", timeout=seconds)
        self._path = "" if "://" in agent else agent
        self.prefix = "" if self._path else urlsplit(agent).path.rstrip("/")
        self._tls = (tls or ssl.create_default_context()) if agent.startswith("https:") else None

    def connect(self) -> None:
        if not self._path:
            super().connect()
            self.sock = self._tls.wrap_socket(self.sock, server_hostname=self.host) if self._tls else self.sock
            return
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        if len(os.fsencode(self._path)) <= 100:
            self.sock.connect(self._path)
            return
        # The path of a socket has to be short.
        if sys.platform != "linux":
            with tempfile.TemporaryDirectory() as short:
                os.symlink(os.path.abspath(self._path), f"{short}/s")
                self.sock.connect(f"{short}/s")
            return
        folder = os.open(os.path.dirname(self._path), os.O_RDONLY)
        try:
            self.sock.connect(f"/proc/self/fd/{folder}/{os.path.basename(self._path)}")
        finally:
            os.close(folder)


def _repeats(query: dict[str, Any]) -> None:
    """Only a first request may replace the arguments of a gate. A later one would undo the correction of another caller."""
    if "corrects" in query:
        query["corrects"] = "false"


def _lost() -> QuorateError:
    return QuorateError("LEASE_LOST", "The lock was lost.", "Stop: another process may have it.", "unknown")


def _now() -> float:
    """A monotonic clock that counts the time for which the machine sleeps, as a TTL does."""
    clock = getattr(time, "CLOCK_BOOTTIME", getattr(time, "CLOCK_MONOTONIC", None))
    return time.monotonic() if clock is None else time.clock_gettime(clock)


def _span(until: float) -> str:
    return f"{min(10, max(0.001, until - _now())):.3f}s"


def _places(here: Path) -> list[Path]:
    """This folder and those above it. In a linked git worktree, the same ones of the main worktree follow its own."""
    above = [here, *here.parents]
    for root in above:
        if (root / ".git").is_dir():
            break
        # The `.git` of a submodule is a file too, but its folder has no `commondir`.
        with suppress(OSError):
            own = root / (root / ".git").read_text().removeprefix("gitdir:").strip()
            common = (own / (own / "commondir").read_text().strip()).resolve()
            named = re.search(r"^\s*worktree = (.+)", (common / "config").read_text(), re.MULTILINE)
            main = common / (named[1] if named else ".." if common.name.startswith(".") else ".")
            same = main.resolve() / here.relative_to(root)
            return [*above[: above.index(root) + 1], same, *same.parents, *above]
    return above


def _sockets() -> list[str]:
    """Those in QUORATE_DATA, or in the nearest .quorate folder. Also of agents that are stopped now, as for a restart."""
    named = os.environ.get("QUORATE_DATA")
    for folder in [Path(named)] if named else [above / ".quorate" for above in _places(Path.cwd())]:
        # Windows has no such sockets.
        if folder.is_dir() and hasattr(socket, "AF_UNIX"):
            found = [path for name in ("agent.sock", "identity.json") for path in (*folder.glob(name), *folder.glob(f"*/{name}"))]
            return list(dict.fromkeys(os.path.abspath(path.with_name("agent.sock")) for path in found))
    return []
