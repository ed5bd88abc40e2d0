"""The fenced blocks of the guides, and the record of which ones were run."""

import re
import textwrap
from dataclasses import dataclass
from pathlib import Path

from system import require

REPOSITORY = Path(__file__).resolve().parents[3]

SHELLS = {"sh", "bash", "shell", "console"}
# A block in one of these languages must be run or marked.
RUNNABLE = SHELLS | {"sql", "nginx", "caddyfile", "apache"}

FENCE = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
INLINE_COMMAND = re.compile(r"`((?:hubctl|loop-(?:hub|peer|device|local|migrate)) [^`\n]+)`")
# A marker is an HTML comment on the line directly above a block, so that readers do not see it.
NOT_RUN = re.compile(r"<!-- Not run by tests: \S.* -->$")
TESTED_BY = re.compile(r"<!-- Tested by ([\w/.-]*\w).* -->$")


@dataclass
class Block:
    """A fenced block. Its parts are the commands of a shell block, or else the whole text."""

    page: str
    line: int
    language: str
    text: str
    line_above: str
    is_run: bool = False

    def parts(self) -> list[str]:
        if self.language not in SHELLS:
            return [self.text]
        lines = (re.sub(r"(^|\s+)#( .*)?$", "", line) for line in self.text.replace("\\\n", " ").splitlines())
        return [line for line in lines if line.strip()]

    def problem(self) -> str | None:
        test = TESTED_BY.match(self.line_above)
        if test and not (REPOSITORY / test[1]).exists():
            return f"names the test {test[1]}, which does not exist"
        is_marked = bool(test or NOT_RUN.match(self.line_above))
        if is_marked and self.is_run:
            return "is marked, although it is run"
        if not is_marked and not self.is_run:
            return "is not run: add it to a scenario, or mark it: <!-- Not run by tests: REASON. --> or <!-- Tested by PATH. -->"
        return None


class Guides:
    """Hands out the blocks of all guides. A block counts as run once a scenario has taken it."""

    def __init__(self) -> None:
        self.blocks: list[Block] = []
        self.inline_commands: set[str] = set()
        for path in [REPOSITORY / "README.md", REPOSITORY / "CONTRIBUTING.md", *sorted(REPOSITORY.glob("docs/**/*.md"))]:
            page, text = str(path.relative_to(REPOSITORY)), path.read_text()
            self.inline_commands.update(INLINE_COMMAND.findall(FENCE.sub("", text)))
            for fence in FENCE.finditer(text):
                line = text.count("\n", 0, fence.start()) + 1
                line_above = text.split("\n")[line - 2].strip() if line > 1 else ""
                self.blocks.append(Block(page, line, fence[1], textwrap.dedent(fence[2]), line_above))

    def commands(self, page: str, containing: str) -> list[str]:
        """Takes all commands of the page's only block that contains this text."""
        found = [block for block in self.blocks if block.page == page and containing in block.text]
        require(len(found) == 1, f"{page} has {len(found)} blocks with {containing!r}")
        found[0].is_run = True
        return found[0].parts()

    def one(self, page: str, containing: str) -> str:
        """Takes a block that is one command, or a text in another language."""
        parts = self.commands(page, containing)
        require(len(parts) == 1, f"{page}: the block with {containing!r} has {len(parts)} commands")
        return parts[0]

    def runnable(self) -> list[Block]:
        return [block for block in self.blocks if block.language in RUNNABLE]

    def problems(self) -> list[str]:
        problems = [f"{block.page}:{block.line}: {problem}" for block in self.runnable() if (problem := block.problem())]
        # The README links to the index, so every page that is listed there is two links away.
        docs = REPOSITORY / "docs"
        index = (docs / "README.md").read_text()
        pages = {str(path.relative_to(docs)) for path in docs.rglob("*.md")} - {"README.md"}
        return problems + [f"docs/README.md does not list {page}" for page in sorted(pages) if f"({page})" not in index]

    def summary(self) -> str:
        blocks = self.runnable()
        run = sum(block.is_run for block in blocks)
        elsewhere = sum(bool(TESTED_BY.match(block.line_above)) for block in blocks)
        not_run = sum(bool(NOT_RUN.match(block.line_above)) for block in blocks)
        return f"of {len(blocks)} blocks, {run} were run, {elsewhere} name another test, {not_run} are marked as not run"
