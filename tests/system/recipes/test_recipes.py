"""Each recipe of the guide prints what the page says. Cached images replace `--debian`, which test_readme.py runs."""
import re
import subprocess

import pytest
from images import SHELL, debian_image
from job_cluster import booted
from limits import HANG_S
from sdk_build import TOP

INTRODUCTION, *RECIPES = (TOP / "docs/guide/recipes.md").read_text().split("\n## ")


@pytest.mark.parametrize("recipe", RECIPES, ids=lambda recipe: recipe.splitlines()[0].replace(" ", "_"))
def test_recipe(recipe, logs, tmp_path):
    commands, promised = re.findall(r"^```\w+\n(.*?)^```", recipe, re.M | re.S)
    commands = re.sub(r"--debian (\S+)", lambda found: str(debian_image((*SHELL, *found[1].split(",")))), commands)
    with booted(logs, mem=int(re.search(r"MEM=(\d+)", INTRODUCTION)[1])) as sh, (logs / "commands").open("w") as trace:
        commands = commands.replace("tools/cluster", f"{TOP}/tools/cluster --dir {sh.cluster.folder}")
        done = subprocess.run(["bash", "-exc", commands], cwd=tmp_path, text=True, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=trace, timeout=4 * HANG_S)
    assert done.returncode == 0, done.stdout + (logs / "commands").read_text()[-3000:]
    assert done.stdout.endswith(f"\n{promised}")
