"""A site with a ban, single sign-on, an edit, a reaction and erasures, in the stored data of releases that have these."""

import base64
import hmac
import json
import time
from typing import Any

from system import System, eventually, includes, require, succeed
from visitor import Visitor, fetch

OWNER = ("olga@example.org", "correct horse")
TROLL = "tro0000000000000000000000h"
READER = "rea0000000000000000000000i"


def act(visitor: Visitor, site: str, action: str, **fields: object) -> Any:
    """Calls the sites' API, and returns its reply."""
    request = json.dumps({"site": site, "action": {action: fields}}).encode()
    headers = {"loop-session": visitor.session, "content-type": "application/json"}
    response = fetch(f"{visitor.hub}/api/site", "POST", request, headers)
    require(response.status == 200, f"{action}: {response.status} {response.body!r}")
    return response.json()


def user_id(visitor: Visitor) -> int:
    return int(act(visitor, "", "export_data")["data"]["user_id"])


def log_in(hub: str, session: str) -> Visitor:
    owner = Visitor(hub, session)
    owner.log_in("", *OWNER)
    return owner


def sign_on(hub: str, session: str, site: dict[str, Any]) -> Visitor:
    """Signs on as the site's user 42."""

    def encode(part: bytes) -> bytes:
        return base64.urlsafe_b64encode(part).rstrip(b"=")

    claims = json.dumps({"sub": "42", "name": "Sam", "exp": int(time.time()) + 600})
    signed = encode(b'{"alg":"HS256"}') + b"." + encode(claims.encode())
    token = signed + b"." + encode(hmac.digest(site["keys"][0].encode(), signed, "sha256"))
    return Visitor(hub, act(Visitor(hub, session), site["id"], "sign_in", token=token.decode())["session"])


def record(system: System) -> dict[str, Any]:
    if system.hubctl("erase", "--help").returncode != 0:
        return {}
    hub = system.hub()
    owner = log_in(hub, "olg0000000000000000000000j")
    site = eventually(lambda: act(owner, "", "create", name="Tea"))["sites"][0]
    forum = f"{site['id']}/chat"
    act(owner, site["id"], "configure", name="Tea", allow_floods=True, hold_words=["casino"])
    welcome = owner.post(forum, "welcme")
    owner.call("api/revise", forum, "POST", mid=welcome, message="welcome")
    sam = sign_on(hub, "sam0000000000000000000000k", site)
    sam.post(forum, "thank you", reply_to=welcome, reply_name="Olga")
    sam.call("api/revise", forum, "POST", mid=welcome, emoji="👍")

    troll, leaver = Visitor(hub, TROLL), Visitor(hub, "lea0000000000000000000000l")
    troll.post(forum, "rude", your_name="Tom")
    succeed(system.hubctl("erase", "message", "--name", forum, str(troll.post(forum, "to be erased")), "--yes"))
    act(owner, site["id"], "ban", user_id=user_id(troll))
    leaver.post(forum, "forget me", your_name="Lea")
    succeed(system.hubctl("erase", "user", str(user_id(leaver)), "--yes"))
    eventually(lambda: require(len(Visitor(hub, READER).read(forum)) == 3, "erased messages are still shown"))
    return {"site": describe(owner, sam, site["id"])}


def describe(owner: Visitor, sam: Visitor, site: str) -> dict[str, Any]:
    shown = act(owner, site, "show")["sites"][0]
    return {
        **{key: shown[key] for key in ("id", "keys", "settings")},
        "bans": act(owner, site, "list_bans")["bans"],
        "signed_on_as": user_id(sam),
        "messages": Visitor(owner.hub, READER).read(f"{site}/chat"),
    }


def check(system: System, recorded: dict[str, Any], *, has_sessions: bool) -> None:
    if "site" not in recorded:
        return
    hub, site = system.hub(), recorded["site"]
    found = describe(log_in(hub, "olg0000000000000000000000m"), sign_on(hub, "sam0000000000000000000000n", site), site["id"])
    require(includes(found, site), f"the site was {site}, and is {found}")
    if has_sessions:
        post = f"passcode={site['id']}/chat&ses={TROLL}&action=ssshout&remoteapp=true&cs=21633478&typing=off&message=back"
        status = fetch(f"{hub}/index.php?{post}").status
        require(status == 403, f"a banned visitor's post gets {status}")
