"""Finds C code that asserts, or takes a minimum or maximum, in another way than the shared one."""
import re

SHARED_HEADER = "lib/base/include/base/compare.h"
RULES = [
    (re.compile(r"\b(assert|OS_ASSERT)\("), "use ASSERT of <base/assert.h>"),
    (re.compile(r"\(\w+ (\w+), \w+ (\w+)\)\s*\{\s*return (\(\w+\)\()?\1 [<>]=? \2 \? (\1 : \2|\2 : \1)\)?;"),
     "use smaller or larger of <base/compare.h>, or MIN or MAX of <sys/param.h> for signed numbers"),
]


def findings(name: str, source: str) -> list[tuple[int, str]]:
    """Returns line numbers, each with its advice."""
    if name == SHARED_HEADER:
        return []
    return sorted((source.count("\n", 0, match.start()) + 1, advice)
                  for pattern, advice in RULES for match in pattern.finditer(source))
