"""The guide's examples print what the guide says."""
import pathlib
import re

from shoalcluster import paths
from limits import HANG_S

PAGES = ("quick-start.md", "locks-and-keys.md", "jobs.md", "moving-tasks.md")
STEP = re.compile(r"^node(\d)\$ (.*)\n((?:(?!node\d\$ |```).*\n)*)", re.M)


def test_examples(joined):
    for page in PAGES:
        steps = STEP.findall(pathlib.Path(paths.TOP, "docs/guide", page).read_text())
        assert len(steps) > 5
        for node, command, expected in steps:
            done = joined.exec(int(node), command, limit=HANG_S)
            assert (done.status, done.text) == (0, expected), f"{page}: {command}"
