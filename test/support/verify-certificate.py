"""Verifies a certificate of the type statements, receipt or motion, by docs/certificates.md alone.

Usage: verify-certificate.py CERTIFICATE KEYS

It does not recount a motion's outcome, and leaves step 7 (what you expect) to its caller.
"""

import base64
import hashlib
import json
import re
import sys
from typing import Any

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

Json = dict[str, Any]
PAYLOAD_TYPE = "application/vnd.in-toto+json"
PREFIX = "urn:quorate:v1:"
PRIME = 2**255 - 19
ORDER_8_Y = 0x05FC536D880238B13933C6D305ACDFD5F098EFF289F4C345B027B2C28F95E826
SMALL_ORDER_YS = {0, 1, PRIME - 1, ORDER_8_Y, PRIME - ORDER_8_Y}


def need(condition: object, why: str) -> None:
    if not condition:
        raise ValueError(why)


def typed(value: Any, kind: type) -> Any:
    # Not isinstance: to Python, True is an int.
    need(type(value) is kind, f"expected {kind.__name__}, found {type(value).__name__}")
    return value


def without_repeats(pairs: list[tuple[str, Any]]) -> Json:
    need(len(dict(pairs)) == len(pairs), "an object has a key twice")
    return dict(pairs)


def parse(text: str) -> Any:
    return json.loads(text, object_pairs_hook=without_repeats, parse_constant=lambda name: need(False, f"{name} is not JSON"))


def decode(text: str) -> bytes:
    bare = text.rstrip("=")
    return base64.b64decode(bare + "=" * (-len(bare) % 4), altchars=b"-_", validate=True)


def sha256(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def has_signed(key: bytes, envelope: Json) -> bool:
    # OpenSSL accepts keys of small order, for which anybody can sign.
    if int.from_bytes(key, "little") % 2**255 % PRIME in SMALL_ORDER_YS:
        return False
    payload = decode(envelope["payload"])
    message = f"DSSEv1 {len(PAYLOAD_TYPE)} {PAYLOAD_TYPE} {len(payload)} ".encode() + payload
    for signature in envelope["signatures"]:
        try:
            Ed25519PublicKey.from_public_bytes(key).verify(decode(signature["sig"]), message)
            return True
        except InvalidSignature:
            continue
    return False


def read_envelope(envelope: Json) -> tuple[str, str, Json]:
    need(envelope["payloadType"] == PAYLOAD_TYPE, "wrong payloadType")
    statement = parse(decode(envelope["payload"]).decode())
    need(statement["_type"] == "https://in-toto.io/Statement/v1", "not an in-toto statement")
    need(statement["predicateType"].startswith(PREFIX), "unknown predicateType")
    need(len(statement["subject"]) == 1, "not exactly one subject")
    digest = statement["subject"][0]["digest"]["sha256"].lower()
    need(re.fullmatch("[0-9a-f]{64}", digest), "the subject has no SHA-256")
    return statement["predicateType"].removeprefix(PREFIX), digest, statement["predicate"]


def check_words(words: list[Json], kind: str, digest: str, keys: Json) -> dict[str, tuple[Json, list[Json]]]:
    registered = {name: {decode(key) for key in own} for name, own in keys.get("clients", {}).items()}
    owners = {key: name for name, own in registered.items() for key in own}
    found: dict[str, tuple[Json, list[Json]]] = {}
    for word in typed(words, list):
        need(len(word["signed"]) in (1, 2), "a word has one or two signed")
        said: list[Json] = []
        for signed in word["signed"]:
            key = decode(signed["key"])
            need(has_signed(key, signed["envelope"]), f"a {kind} has a bad signature")
            its_kind, its_digest, predicate = read_envelope(signed["envelope"])
            need((its_kind, its_digest) == (kind, digest), f"a word is no {kind} on this subject")
            name = typed(predicate["by"], str)
            need(0 <= typed(predicate["number"], int) < 2**53, "a number is out of range")
            need(owners.setdefault(key, name) == name, "a key signs for two names")
            need(name not in registered or key in registered[name], f"a key is not that of {name!r}")
            said.append(predicate)
        need(len({(each["by"], each["number"]) for each in said}) == 1, "two signed differ in name or number")
        need(len({decode(each["envelope"]["payload"]) for each in word["signed"]}) == len(said), "one payload twice")
        need(name not in found, f"{name!r} has two words")
        found[name] = (word, said)
    return found


def is_met(policy: Json | str, affirming: set[str], seen: set[str]) -> bool:
    if isinstance(policy, str):
        need(policy not in seen, f"{policy!r} occurs twice in the policy")
        seen.add(policy)
        return policy in affirming
    need(typed(policy["atLeast"], int) >= 1, "a policy asks for nobody")
    return sum(is_met(part, affirming, seen) for part in typed(policy["of"], list)) >= policy["atLeast"]


def check_statements(predicate: Json, digest: str, keys: Json) -> None:
    now = typed(predicate["asOf"]["timeMs"], int)
    affirming: set[str] = set()
    for name, (word, said) in check_words(predicate["statements"], "statement", digest, keys).items():
        need(all(each["says"] == predicate["says"] for each in said), f"{name!r} says something else")
        need(all(each["verdict"] in ("affirm", "deny") for each in said), "unknown verdict")
        stands = len(said) == 1 and "revoked" not in word and said[0].get("expiresAtMs", now + 1) > now
        if stands and said[0]["verdict"] == "affirm":
            affirming.add(name)
    need(is_met(typed(predicate["policy"], dict), affirming, set()), "the policy is not met")


def named_hash(arguments: Any) -> str:
    values = [arguments["sha256"]] if isinstance(arguments, dict) else typed(arguments, list)
    hashes = {each[-64:].lower() for each in values if isinstance(each, str) and re.fullmatch("(?i)(sha256:)?[0-9a-f]{64}", each)}
    need(len(hashes) == 1, "the arguments do not name one hash")
    return hashes.pop()


def check_receipt(predicate: Json, digest: str, keys: Json) -> None:
    need(sha256(predicate["arguments"]) == digest, "the arguments have another hash")
    if "certified" in predicate:
        check_statements(predicate["certified"], named_hash(parse(predicate["arguments"])), keys)
        return
    names = {typed(approval["by"], str) for approval in predicate["approvals"]}
    need(names <= set(typed(predicate["approvers"], list)), "an approval is not by an approver")
    need(len(names) >= max(1, typed(predicate["needed"], int)), "too few approvals")


def check_motion(predicate: Json, digest: str, keys: Json) -> None:
    need(sha256(predicate["motion"]) == digest, "the motion has another hash")
    voters = {name for name, _weight in parse(predicate["motion"])["voters"]}
    need(check_words(predicate["ballots"], "ballot", digest, keys).keys() <= voters, "a ballot is not by a voter")


def verify(envelope: Json, keys: Json) -> str:
    kind, digest, predicate = read_envelope(envelope)
    agents = {decode(agent["publicKey"]) for agent in keys["agents"]}
    needed = 1 if keys.get("mechanism") in ("raft", "paxos") else max(0, len(agents) - 1) // 3 + 1
    need(sum(has_signed(key, envelope) for key in agents) >= needed, "too few agents have signed")
    need(predicate["cluster"] == keys["cluster"], "it is of another cluster")
    checks = {"statements": check_statements, "receipt": check_receipt, "motion": check_motion}
    need(kind in checks, f"{kind!r} is no type of certificate")
    checks[kind](predicate, digest, keys)
    return kind


if __name__ == "__main__":
    try:
        need(len(sys.argv) == 3, "usage: verify-certificate.py CERTIFICATE KEYS")
        with open(sys.argv[1], encoding="utf-8") as certificate, open(sys.argv[2], encoding="utf-8") as trusted:
            print("valid", verify(parse(certificate.read()), parse(trusted.read())))
    except (ValueError, LookupError, TypeError, AttributeError, RecursionError, OSError) as error:
        print("invalid:", f"{error} is missing" if isinstance(error, KeyError) else error)
        sys.exit(1)
