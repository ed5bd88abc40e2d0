"""Stories of a volunteer at the machine's own screen and keyboard."""

import re

from qemu import FRENCH, GERMAN, US
from story import Story

LAYOUTS = ["English (US)", "German", "French", "English (UK)", "Spanish", "Italian", "Portuguese", "Nordic", "Swiss", "Belgian"]


def sees(story: Story, pattern: str) -> None:
    """Waits for a text on the screen itself, whose lines count as one."""
    story.wait(f"the screen shows {pattern!r}", lambda: re.search(pattern, " ".join(" ".join(story.vm.text_on_screen()).split())))


def answers(story: Story, key: str, question: str, text: str, layout: dict[str, str] = US) -> None:
    story.vm.press(key, layout)
    sees(story, question)
    story.vm.press(f"{text}\n", layout)


def connected(story: Story) -> list[dict]:
    """The connected peers that are virtual machines."""
    return [peer for peer in story.peers() if peer["name"].startswith("vm-") and peer["connected_to_hub"] is not None]


def other_keyboards(story: Story) -> None:
    """BIOS, qcow2. A code on a German keyboard, then a new address. The hub is rebuilt: a link on a French keyboard, which
    deletes the forum only after a question."""
    story.power_on()
    sees(story, "> _ Keyboard: English")
    story.picture("asking")
    story.vm.press(story.hub.join_code() + "\n", GERMAN)
    story.wait_for_peer()
    visitor, [before] = story.serves_a_forum(), connected(story)
    sees(story, "all is well.*Keyboard: German")

    answers(story, "n", "new address", "10.0.2.106:9080", GERMAN)
    sees(story, f"all is well.*p{before['peer']}, at 10.0.2.106:9080.*Keeps 1 forum,")
    assert [(peer["peer"], peer["name"]) for peer in story.peers()] == [(before["peer"], before["name"])], story.peers()
    assert "kept in a virtual machine" in "".join(story.texts_on_the_peer(visitor))

    # Each layout can be loaded, and after the last one the machine is as if nobody had chosen any.
    for name in [*LAYOUTS[2:], LAYOUTS[0]]:
        story.vm.press("\t")
        sees(story, f"Keyboard: {re.escape(name)}")
    story.hub.lose()
    story.hub.rebuild()
    sees(story, "ask the hubs' operator for a new one")
    story.picture("rebuilt")
    link = "https://chat.example/join#" + story.hub.join_code()
    answers(story, "n", "new address", link, FRENCH)
    sees(story, "keeps 1 forum.*DELETE.*Keyboard: French")
    story.picture("question")
    story.vm.press("n\n", FRENCH)
    sees(story, "Nothing was changed")
    story.vm.press("\x1b")
    sees(story, "Keeps 1 forum,")
    assert not story.peers(), "it has joined without the word"

    # Now the kernel knows the layout.
    answers(story, "n", "new address", link, FRENCH)
    answers(story, "", "DELETE", "delete", FRENCH)
    story.wait("the new hub lists it", story.is_connected)
    sees(story, "all is well.*Keeps 0 forums")
    story.serves_a_forum()
    story.vm.shut_down()
    story.power_on()
    sees(story, "all is well.*Keyboard: French")


def hub_is_recovered(story: Story) -> None:
    """BIOS, qcow2. The hub is lost, and recovered from this machine's archive, without a key press. Then the volunteer sets a
    monthly limit, and leaves."""
    story.power_on(fw_cfg=story.hub.join_code())
    story.wait_for_peer()
    visitor, [before] = story.serves_a_forum(), connected(story)
    story.seen["lent of a disk of 8 GB, GB"] = lent = before["limits"]["disk_bytes"] / (1 << 30)
    assert lent > 7, before
    key = story.hub.ctl("archive", "on")["recovery_key"]
    story.wait("the machine has the archive", lambda: story.hub.ctl("archive", "wait") is not None)

    story.hub.lose()
    story.hub.recover(key, "--peer-probation-s", "1", "--copy-grace-s", "0")
    story.wait("it is back as the same peer", lambda: [peer["peer"] for peer in connected(story)] == [before["peer"]])
    story.takes(visitor, "after the recovery")
    shown = "".join(story.texts_on_the_peer(visitor))
    assert "kept in a virtual machine" in shown and "after the recovery" in shown, shown
    sees(story, r"all is well.*Online.*Keeps 1 forum.*encrypted archive.*Checks \d+ passed Served [1-9].*Switch off not now")
    story.picture("member")

    story.vm.press("l")
    for question in ("may forums take", "copies of forums take", "In which hours"):
        answers(story, "", question, "")
    answers(story, "", "in a month", "\b\b\b\b50G")
    sees(story, "all is well.*this month, of 50.0 GB")

    answers(story, "x", "to leave", "exit")
    # The recovered hub's anchor takes the forum.
    sees(story, "Leaving no other peer can take over the encrypted archive")
    story.picture("leaving")
    story.hub.add_peer("successor")
    sees(story, "Leaving everything is handed over")
    story.picture("left")
    assert before["peer"] not in story.hub.ctl("forums")["forums"][0]["replicas"]
