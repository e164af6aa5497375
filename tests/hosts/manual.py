"""Reads commands and configuration lines from the manual, so that a scenario tests what the manual prints."""

import re

from machine import REPOSITORY, Failure


def from_manual(page, pattern):
    """Returns the first group of the first match of `pattern` in docs/`page`."""
    match = re.search(pattern, (REPOSITORY / "docs" / page).read_text().replace("\\\n", ""), re.MULTILINE)
    if not match:
        raise Failure(f"docs/{page} has no command that matches {pattern}")
    return match[1]
