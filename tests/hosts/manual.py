"""Reads commands and configuration lines from the manual, so that a scenario tests what the manual prints."""

import re
import textwrap

from machine import REPOSITORY, Failure


def from_manual(page, pattern):
    """Returns the first group of the first match of `pattern` in docs/`page`."""
    match = re.search(pattern, (REPOSITORY / "docs" / page).read_text().replace("\\\n", ""), re.MULTILINE)
    if not match:
        raise Failure(f"docs/{page} has no command that matches {pattern}")
    return match[1]


class Section:
    """The text from a heading of docs/`page` to the next heading. A method fails if the section lacks what it seeks."""

    def __init__(self, page, heading):
        self.name = f"docs/{page}, {heading}"
        self.text = from_manual(page, rf"^##+ {re.escape(heading)}\n((?:(?!##+ ).*\n)*)")

    def quoted(self, text):
        """Returns `text`, which must be in backticks, or be a command after a prompt."""
        if f"`{text}`" not in self.text and not re.search(rf"^ *[#$] {re.escape(text)}$", self.text, re.MULTILINE):
            raise Failure(f"{self.name} does not quote `{text}`")
        return text

    def code(self, word):
        """Returns the first code block that contains `word`."""
        for block in re.findall(r"^ *```\w+\n(.*?)^ *```$", self.text, re.MULTILINE | re.DOTALL):
            if word in block:
                return textwrap.dedent(block)
        raise Failure(f"{self.name} has no code block with `{word}`")

    def block(self, first_line):
        """Returns the block of a configuration that starts with `first_line`, with its braces."""
        start = f"{first_line} {{"
        return re.search(rf"^( *){re.escape(start)}\n.*?^\1\}}\n", self.code(start), re.MULTILINE | re.DOTALL)[0]

    def commands(self, word):
        """Returns the commands of the first console session that contains `word`."""
        return re.findall(r"^[#$] (.*)", self.code(word), re.MULTILINE)

    def expect_output(self, command, output):
        """Checks that `output` has the lines that the section shows after `command`, apart from those on progress."""
        session = self.code(command).partition(f"{command}\n")[2]
        shown = " ".join(line for line in session.splitlines() if not re.search(r"^\.\.\.|^Waiting|drain", line))
        words = iter(output.split())
        if not all(word in words for word in shown.split()):
            raise Failure(f"`{command}` prints:\n{output}-- but {self.name} shows:\n{session}")
