"""The answers that differ from those of earlier releases on purpose. Each has its upgrade step in CHANGELOG.md.

This is only for answers to requests. Stored data must open whole, and has no such list.
"""

from dataclasses import dataclass

from system import releases


@dataclass(frozen=True)
class Change:
    # The name of the request in `answers.json`.
    request: str
    # The exact words in which `answers.differences` reports the change.
    difference: str
    # The newest release that gave the former answer.
    last_release: str


CHANGES = [
    # Version 2.0.0 refuses a post that cannot have its effect, and so has no warnings.
    Change("JSON API: POST messages, as a new guest", "$.warning is gone", last_release="380f5b27"),
    # `hub remove` needs --yes, and version 2.0.0 has no --compat that would waive it.
    Change("hubctl hub remove h3", "code was 0, and is 2", last_release="e4db57e"),
    Change("hubctl hub remove h3", "$.hub is gone", last_release="e4db57e"),
    Change("hubctl hub remove h3", "$.staying is gone", last_release="e4db57e"),
]


def differences(release: str, request: str) -> set[str]:
    """Returns how today's answer to a request is meant to differ from that of a release."""
    position = releases().index
    concerned = [change for change in CHANGES if position(release) <= position(change.last_release)]
    return {change.difference for change in concerned if change.request == request}
