"""An account follows the debugging guide over SSH, and sees what the page shows."""
import re
import subprocess

import pytest
from access_clients import Visitor, ok
from clusters import booted
from images import SHELL, debian_image
from limits import HANG_S
from sdk_build import TOP

PAGE = (TOP / "docs/guide/debugging.md").read_text()
SECTIONS = dict(section.split("\n", 1) for section in PAGE.split("\n## ")[1:])
STEP = re.compile(r"^\$ (.*)\n((?:(?!\$ |```).*\n)*)", re.M)
SHOWN_PID = "20000123"
INTERRUPT = "^C\n"


@pytest.fixture(scope="module")
def cluster():
    with booted("test_guide", 2, smp="2", mem=768, direct=True) as running:
        yield running


@pytest.fixture(scope="module")
def alice(cluster, tmp_path_factory):
    folder = tmp_path_factory.mktemp("alice")
    source, commands = re.findall(r"^```\w+\n(.*?)^```", SECTIONS["Prepare"], re.M | re.S)
    (folder / "buggy.c").write_text(source)
    commands = re.sub(r"--debian (\S+)", lambda found: str(debian_image((*SHELL, *found[1].split(",")))), commands)
    commands = commands.replace("tools/cluster", f"{TOP}/tools/cluster --dir {cluster.folder}")
    subprocess.run(["sh", "-ec", commands], cwd=folder, check=True)
    person = Visitor(cluster, folder)
    ok(cluster.ssh(1, "access add-key alice --role account", person.public))
    for program in "buggy", "checked":
        ok(person.copy(folder / program, program))
    return person


def shows(person, command, shown):
    """Returns the match of the command's output. A command that the page interrupts is read only until it matches."""
    parts = re.split("…\n?", shown.removesuffix(INTERRUPT))
    source = ".*".join(map(re.escape, parts)).replace(SHOWN_PID, r"(?P<pid>\d+)")
    pattern = re.compile(source.replace(re.escape("node 2:"), r"node (?P<node>\d):"), re.S)
    text = ""
    with subprocess.Popen(["timeout", str(HANG_S), *map(str, person.ssh), f"{command} 2>&1"], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, text=True) as ssh:
        for line in ssh.stdout:
            text += line
            if shown.endswith(INTERRUPT) and pattern.fullmatch(text):
                ssh.terminate()
                break
    print(f"$ {command}\n{text}")
    return pattern.fullmatch(text)


@pytest.mark.parametrize("section", ["A crash", "A memory error", "Valgrind"])
def test_a_program_that_ends(alice, section):
    steps = STEP.findall(SECTIONS[section])
    assert steps and all(shows(alice, *step) for step in steps)


def test_a_hang(cluster, alice):
    submit, stack, *rest = STEP.findall(SECTIONS["A hang"])
    assert shows(alice, *submit)
    found = cluster.wait_until(lambda: shows(alice, *stack), "the ranks to hang", HANG_S, 1)
    node, pid = found["node"], found["pid"]
    afar = f"on {3 - int(node)} on {node} "  # the debugger is started from another node, wherever the rank runs
    assert rest and all(shows(alice, command.replace("on 2 ", afar).replace(SHOWN_PID, pid), shown) for command, shown in rest)


def test_profiling(cluster, alice, tmp_path):
    section = SECTIONS["Profiling"]
    (tmp_path / "slow.c").write_text(re.search(r"^```c\n(.*?)^```", section, re.M | re.S)[1])
    subprocess.run(re.search(r"`(gcc .*?)`", section)[1].split(), cwd=tmp_path, check=True)
    ok(alice.copy(tmp_path / "slow", "slow"))
    submit, profile, *rest = STEP.findall(section)
    assert shows(alice, *submit)
    cluster.wait_until(lambda: shows(alice, *profile), "the ranks to compute", HANG_S, 1)
    assert rest and all(shows(alice, *step) for step in rest)
