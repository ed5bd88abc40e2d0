"""The exit codes, HTTP statuses, JSON fields and metrics of a release, as one script of requests observes them."""

import json
import re
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from functools import cache, partial
from pathlib import Path
from typing import Any

import brand
import imported
import intended
from moderated import act, log_in, sign_on
from system import System, eventually, free_ports, require, run, succeed
from visitor import CALLBACK, Response, Visitor, fetch

# The outcome of one request: `code` for its exit code or status, `type` for its media type, and the type of each JSON field.
Answer = dict[str, str]
Probe = tuple[str, Callable[[], Answer]]

FORUM, SESSION = "ajps_probe", "prb0000000000000000000000a"
QUERY = f"passcode={FORUM}&uniqueFeedbackId={FORUM}&ses={SESSION}&callback={CALLBACK}"

BROWSERS_PATHS = [
    *["/", "/healthz", "/readyz", "/favicon.ico", "/embed", "/embed.js", "/hubs.json", "/realtime.html", "/multi.html"],
    *["/index.php", "/api/", "/init-sessions.php", "/check-status.php", "/feedback.php", "/typing-cron.php"],
    *["/search-chat.php?{}&records=9", "/api/search-chat.php?{}&records=9", "/search-secure.php?{}"],
    *["/logged-status.php?{}", "/single-msg-buttons.php?{}", "/de.php?{}&mid=1", "/missing-image.php"],
    "/index.php?{}&action=ssshout&remoteapp=true&cs=21633478&typing=off&msg_id=7&message=again",
    *["/api/session?{}", "/api/search?{}&q=hello", "/download.php?{}", "/download.php?{}&format=csv"],
    *["/socket.io/?EIO=4&transport=polling", "/socket.io/?EIO=3&transport=polling", "/assist/client.js", "/devices"],
    *["/sites", "/embed.d.ts", "/front/popup.js", "/front/popup.css", "/chat-privacy"],
    *["/join", "/devices?invitation", "/assist/embed.js", "/assist/savings?{}", "/sites-worker.js", "/sites.webmanifest"],
    "/assist/patience.js",
]
# In this order, each with the fields of its body. ID stands for the visitor's message.
API: dict[str, dict[str, object]] = {
    "POST sessions": {},
    "POST messages": {"forum": FORUM, "text": "@Ann tea?", "name": "Ann"},
    "POST typing": {"forum": FORUM},
    f"PATCH messages/ID?forum={FORUM}": {"text": "hello again"},
    f"PUT messages/ID/reactions/%F0%9F%91%8D?forum={FORUM}": {},
    **{f"GET {path}forum={FORUM}": {} for path in ["messages?", "messages/ID?", "search?q=hello&", "counts?", "events/poll?"]},
    **{f"DELETE messages/ID{path}?forum={FORUM}": {} for path in ["/reactions/%F0%9F%91%8D", ""]},
    **{line: {} for line in ["GET messages", "GET events", "POST images"]},
    "POST site": {"forum": FORUM, "action": {"status": {}}},
    **{f"GET {route}?site=0aaaaaaaaaaaaaaa": {} for route in ["settings", "appearance"]},
    "PATCH settings": {"site": "0aaaaaaaaaaaaaaa", "settings": {}},
    "POST login": {"email": "ann@example.org", "password": "correct horse"},
    "GET me": {},
    "POST password-reset": {"email": "ann@example.org"},
    "POST logout": {},
}
# A desk's owner sends these in this order, each with its fields.
SITE_ACTIONS: dict[str, dict[str, object]] = {
    "change_settings": {"greeting": "Ask us"},
    "list_conversations": {},
    "search_conversations": {"q": "order"},
    "list_members": {},
    "remove_member": {"sub": "42"},
    "set_reply_to": {"email": ""},
    "show_push": {"prepare": True},
}
OPERATORS_PATHS = [
    *["/", "/healthz", "/readyz", "/api/summary", "/api/forums", "/api/plan", "/api/titles"],
    *["/login", "/api/history", "/api/invitations", "/api/hosting", "/api/quotas"],
]

# A device can be banned, and a paper delisted, before any hub has seen it. These digits also serve as a key of messages.
UNKNOWN_ID = "ab" * 32

# In this order: later commands use what earlier ones have changed.
HUBCTL = [
    *["status", "peers", "forums", "forums --peer p1 --limit 1", "forum show f178", f"forum show --name {FORUM}"],
    *["tasks", "ids", "plan", "verify f178", "doctor", "top", "limits", "evidence", "bounds show", "static list"],
    *["forum show f999", "peer pause p99", "peer remove p3", "forums --limit 0", "peer pause p3", "peer resume p3"],
    *["forum replicas f178 2", "forum replicas f178 0", "invitations", "migrations", "events"],
    *[f"forum post {FORUM} hi", f"forum tail {FORUM} --limit 1", "forum read-only f178", "forum read-only f178 --off"],
    *["invite --owner ann", "invite list", "accounts list", "realtime users", "realtime connections", "realtime storm"],
    *["forum close f178", "peer trust p1", "bounds set records=2000000"],
    *["peer list", "peer show p1", "forum list", "hub list", "site list", "erase log", "clock show", "check", "duties"],
    *["invite --archive-only", "archive on", "archive wait", "archive status", "archive discard --yes", "archive off --yes"],
    *["device invite Ann", f"device ban {UNKNOWN_ID}", "device list", f"device unban {UNKNOWN_ID}", "device cancel 00000000"],
    *[f"device delist {UNKNOWN_ID}", "device papers", f"device relist {UNKNOWN_ID}"],
    *["dashboard", "archive reclaim p1", "plugin-texts", "accept backup-overdue", "adopt-images", "rotate --yes"],
]
# These come last, because they take a peer and a hub away.
HUBCTL_REMOVALS = ["peer drain p3", "peer remove p3 --yes", "hub remove h3"]

# Exit codes and statuses that a busy or young group may give for a moment. They must not be recorded as its interface.
TRANSIENT = {"1", "3", "5", "6", "7", "8", "503", "504"}

# Counters appear with their first event. These count accidents, which a run may or may not have.
ACCIDENTS = re.compile("hedged|unanswered|repeated|refused|turned_away|not_taken|compared|against_log")


def fields(value: Any, path: str = "$") -> Answer:
    """The type of every field of a JSON value, by its path."""
    if isinstance(value, dict):
        found = {path: "object"}
        for key, member in value.items():
            # A number is the key of a map, such as a peer's id. Which ids appear differs from run to run.
            found |= fields(member, f"{path}[]" if key.isdigit() else f"{path}.{key}")
        return found
    if isinstance(value, list):
        found = {path: "array"}
        for item in value:
            found |= {key: kind for key, kind in fields(item, f"{path}[]").items() if kind != "null" or key not in found}
        return found
    return {path: {type(None): "null", bool: "boolean", str: "string"}.get(type(value), "number")}


def differences(recorded: Answer, found: Answer) -> Iterator[str]:
    """What a program that relies on `recorded` would miss. New fields, and items of lists that are empty now, are no loss."""
    for key, was in recorded.items():
        if key in found:
            if found[key] != was and "null" not in (was, found[key]):
                yield f"{key} was {was}, and is {found[key]}"
            continue
        parent = key.removesuffix("[]") if key.endswith("[]") else key.rpartition(".")[0]
        if not key.startswith("$") or key == "$" or found.get(parent) == "object":
            yield f"{key} is gone"


def of_command(done: subprocess.CompletedProcess[str]) -> Answer:
    answer = {"code": str(done.returncode)}
    if "unrecognized subcommand" in done.stderr or "unexpected argument" in done.stderr:
        return {"code": "unknown"}
    try:
        return answer | fields(json.loads(done.stdout or done.stderr))
    except ValueError:
        return answer


def of_response(response: Response) -> Answer:
    if response.status in (404, 501):
        return {"code": "unknown"}
    answer = {"code": str(response.status), "type": response.headers.get_content_type()}
    try:
        return answer | fields(response.json())
    except ValueError:
        return answer


def metrics(system: System, port: str) -> Answer:
    """The names of all samples of all hubs."""
    responses = [fetch(f"http://{hub}/metrics") for hub in system.addresses(port)]
    if not responses or responses[0].status != 200:
        return {"code": "unknown"}
    samples = [line for response in responses for line in response.body.decode().splitlines()]
    # Quantiles of one hub have become buckets, which can be added up.
    names = {re.split("[{ ]", line)[0] for line in samples if line.startswith("loop_") and "quantile=" not in line}
    return {"code": "200"} | {name: "metric" for name in sorted(names) if not ACCIDENTS.search(name)}


def spare_peer(system: System) -> str:
    """The one of four peers that does not have the forum."""
    replicas = json.loads(succeed(system.hubctl("--json", "forum", "show", "f178")))["replicas"]
    return str(min({1, 2, 3, 4} - set(replicas), default=4))


def site_probes(system: System) -> Iterator[Probe]:
    hub = system.hub()

    # The desk is made at the first request, so that the checks of releases without these answers do not pay for it.
    @cache
    def open_desk() -> tuple[Visitor, str]:
        owner = log_in(hub, "olg0000000000000000000000j")
        site = act(owner, "", "create", name="Shop", desk=True)["sites"][0]
        customer = sign_on(hub, "sam0000000000000000000000k", site)
        customer.post(f"{site['id']}/chat", "my order")
        return owner, site["id"]

    def ask(action: str) -> Answer:
        owner, site = open_desk()
        return of_response(owner.api("POST site", site=site, action={action: SITE_ACTIONS[action]}))

    def get(route: str) -> Answer:
        owner, site = open_desk()
        return of_response(owner.api(f"GET {route}?site={site}"))

    def change_settings() -> Answer:
        owner, site = open_desk()
        return of_response(owner.api("PATCH settings", site=site, settings=brand.SETTINGS))

    for action in SITE_ACTIONS:
        yield f"site action: {action}", partial(ask, action)
    yield "JSON API: PATCH settings, of a desk", change_settings
    for route in ["settings", "appearance"]:
        yield f"JSON API: GET {route}, of a desk", partial(get, route)
    yield "hubctl site show", lambda: of_command(system.hubctl("--json", "site", "show", open_desk()[1]))


def probes(programs: Path, work: Path, hubctl_port: str) -> Iterator[Probe]:
    def get(url: str, headers: dict[str, str] | None = None) -> Answer:
        return of_response(fetch(url, headers=headers))

    def api(line: str) -> Answer:
        return of_response(caller.api(line.replace("ID", str(message)), **API[line]))

    def post_as_new_guest() -> Answer:
        """Releases up to 1.0.0 warn in the first post of a session, so each attempt needs another session."""
        guest = Visitor(system.hub(), caller.api("POST sessions").json()["session"])
        return of_response(guest.api("POST messages", forum=FORUM, text="I am new here"))

    def hubctl(*words: str) -> Answer:
        return of_command(system.hubctl("--json", *words, port=hubctl_port))

    def command(program: str, *words: str | Path) -> Answer:
        return of_command(run([programs / program, *words]))

    with System(programs, work / "probed", "--peers", "4", env={"LOOP_HUB_DEVICES": "true"}) as system:
        Visitor(system.hub(), SESSION).post(FORUM, "hello")
        for path in BROWSERS_PATHS:
            yield f"browsers' port: {path.replace('{}', '…')}", partial(get, system.hub() + path.format(QUERY))
        caller = Visitor(system.hub(), "api0000000000000000000000b")
        message = caller.post(FORUM, "hello too")
        for line in API:
            yield f"JSON API: {line}", partial(api, line)
        yield "JSON API: POST messages, as a new guest", post_as_new_guest
        operator = {"authorization": f"Bearer {system.admin_token()}", "accept": "application/json"}
        for hub in system.addresses("ops")[:1]:
            for path in OPERATORS_PATHS:
                yield f"operators' port: {path}", partial(get, f"http://{hub}{path}", operator)
        # Metrics of reads from peers appear with the first one, and hubs answer the requests above from their caches.
        fetch(f"{system.hub()}/download.php?{QUERY}")
        yield "browsers' port: /metrics", partial(metrics, system, "http")
        yield "operators' port: /metrics", partial(metrics, system, "ops")
        peer = ["--data-dir", str(system.data / "peer-1"), "--hub", system.addresses("grpc")[0]]
        for words in ["--check", "status --json"]:
            yield f"loop-peer {words}", partial(command, "loop-peer", *peer, *words.split())
        yield "hubctl forum add f178 --to …", lambda: hubctl("forum", "add", "f178", "--to", spare_peer(system))
        for words in HUBCTL:
            yield f"hubctl {words}", partial(hubctl, *words.split())
        key_file = work / "message.key"
        key_file.write_text(f"{UNKNOWN_ID}\n")
        yield "hubctl decrypt message.key", partial(hubctl, "decrypt", str(key_file))
        yield from site_probes(system)
        old_server = imported.write_old_server(work / "atomjump")
        yield "hubctl move-in", partial(hubctl, *imported.move_in(old_server))
        yield "hubctl move-out", lambda: hubctl("move-out", f"{tempfile.mkdtemp(dir=work)}/moved")
        leave = ["--data-dir", str(system.data / "peer-3"), "leave", "--no-wait"]
        yield "loop-peer leave --no-wait", partial(command, "loop-peer", *leave)
        yield "hubctl peer resume, of a peer that leaves", partial(hubctl, "peer", "resume", "peer-3")
        for words in HUBCTL_REMOVALS:
            yield f"hubctl {words}", partial(hubctl, *words.split())

    nobody = f"127.0.0.1:{free_ports(1)[0]}"
    yield "hubctl status, without a hub", partial(command, "hubctl", "--hub", nobody, "--json", "status")
    yield "loop-peer --check, without a hub", partial(command, "loop-peer", *peer[:2], "--hub", nobody, "--check")
    yield "loop-hub --check", partial(command, "loop-hub", "--node-id", "1", "--join-token", "volunteers", "--check")
    yield "loop-hub --check, without an id", partial(command, "loop-hub", "--check")
    file = work / "forum.sql"
    yield "loop-peer export", partial(command, "loop-peer", *peer[:2], "export", "178", "--out", file, "--json")
    yield "loop-peer import", partial(command, "loop-peer", "--data-dir", work / "imported", "import", file, "--json")


def record(programs: Path, work: Path, out: Path) -> None:
    def settled(name: str, ask: Callable[[], Answer]) -> Answer:
        answer = ask()
        require(answer["code"] not in TRANSIENT or ", without " in name, f"{name} fails with {answer['code']}")
        return answer

    answers = {name: eventually(partial(settled, name, ask)) for name, ask in probes(programs, work, "")}
    lines = [
        f" {json.dumps(name, ensure_ascii=False)}: {json.dumps(answer)}"
        for name, answer in answers.items()
        if answer["code"] != "unknown"
    ]
    (out / "answers.json").write_text("{\n" + ",\n".join(lines) + "\n}\n")


def check(programs: Path, release: Path, work: Path) -> None:
    recorded: dict[str, Answer] = json.loads((release / "answers.json").read_text())
    # hubctl is run at the address that the release's `make run` gave it.
    port = "ops" if "operators' port: /readyz" in recorded else "grpc"

    def compare(name: str, ask: Callable[[], Answer]) -> None:
        missed = sorted(set(differences(recorded[name], ask())) - intended.differences(release.name, name))
        require(not missed, f"{name}: {'; '.join(missed)}")

    asked = set()
    for name, ask in probes(programs, work, port):
        if name in recorded:
            # A young group needs a moment until all is well.
            eventually(partial(compare, name, ask))
            asked.add(name)
    require(asked == recorded.keys(), f"recorded, but no longer asked: {recorded.keys() - asked}")
