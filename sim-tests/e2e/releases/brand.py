"""A desk with a brand, opening hours and saved replies."""

from typing import Any

import accounts
import shared_image
from community import Community
from moderated import act
from standalone import call
from system import eventually, includes, require

OWNER = "Bea"
SETTINGS = {
    "color": "#ffcc00",
    "theme": "dark",
    "position": "top-left",
    "button_text": "Frag uns 🥐",
    "time_zone": "Europe/Berlin",
    "hours": {"values": ["mon 09:00-17:00", "sat 22:00-02:00"]},
    "saved_replies": [{"shortcut": "bye", "text": "Tschüss!"}, {"shortcut": "hours", "text": "We open at nine."}],
}


def record(community: Community) -> dict[str, Any]:
    owner = accounts.log_in(community.url(), OWNER)
    site = act(owner, "", "create", name="Bakery", desk=True)["sites"][0]["id"]
    call(owner, "PATCH settings", site=site, settings={**SETTINGS, "logo": shared_image.upload(owner)})

    seen = describe(community, site)
    require(includes(seen["settings"], SETTINGS), f"the settings are stored as {seen['settings']}")
    require(seen["appearance"]["logo"].startswith("data:image/"), f"visitors get no logo: {seen['appearance']}")
    return {"site": site, "seen": seen}


def describe(community: Community, site: str) -> dict[str, Any]:
    """Returns what the owner and a visitor see."""
    owner = accounts.log_in(community.url(), OWNER)
    appearance = call(accounts.guest(community.url(), "Passerby"), f"GET appearance?site={site}&with_logo=true")
    return {
        "settings": call(owner, f"GET settings?site={site}"),
        # The time at which the desk opens next depends on the date.
        "appearance": {key: value for key, value in appearance.items() if key != "opens_at_s"},
    }


def check(community: Community, recorded: dict[str, Any]) -> None:
    found = eventually(lambda: describe(community, recorded["site"]))
    require(includes(found, recorded["seen"]), f"the brand was {recorded['seen']}, and is {found}")
