"""Builds the probes of a folder in tests/system/programs/probes, and compares their results with those on the host's Linux.

PROBE_GROUPS="A B" chooses groups, and PROBE_SECONDS limits the time of each.
"""
import collections
import contextlib
import os
import subprocess
import tempfile
from pathlib import Path

from clusters import booted
from limits import HANG_S
from sdk_build import BUILD, TOP, image_with

SOURCES = TOP / "tests/system/programs/probes"
COMPILERS = {"linux": ["gcc", "-static"], "sdk": [BUILD / "sdk/bin/shoal-cc", "-DSDK"]}
SECONDS = os.environ.get("PROBE_SECONDS", "60")


def parse(output):
    """{(group, probe, repetition): (result, fixed result on Shoal)}"""
    results, seen = {}, collections.Counter()
    for line in output.splitlines():
        group, probe, result, fixed = (*line.split("\t"), "", "", "")[:4]
        seen[group, probe] += 1
        results[group, probe, seen[group, probe]] = result, fixed
    return results


def on_host(program):
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        os.chmod(folder, 0o755)
        command = [program, f"{folder}/work", SECONDS, *os.environ.get("PROBE_GROUPS", "").split()]
        results = parse(subprocess.check_output(command, text=True, stdin=subprocess.DEVNULL, timeout=HANG_S))
    failed = [group for (group, probe, _), (result, _) in results.items() if probe.startswith("wait status") and result != "0"]
    assert results and not failed, f"groups failed on the host: {failed}"
    return {key: fixed or result for key, (result, fixed) in results.items()}


class Probes:
    def __init__(self, cluster, expected):
        self.cluster, self.expected = cluster, expected

    def compare(self, kind, place="/tmp", prefix="", chosen=lambda group: True):
        """Runs the "linux" or "sdk" program in a folder of `place`, after the command words `prefix`."""
        expected = {key: result for key, result in self.expected.items()
                    if chosen(key[0]) and (kind == "linux" or not (key[0].startswith("linux_") or key[1].startswith("linux: ")))}
        groups = " ".join(sorted({key[0] for key in expected}))
        command = f"{prefix} /bin/{kind}-probes {place}/{kind}-probes {SECONDS} {groups} </dev/null"
        command += " | cat >/tmp/probed; cat /tmp/probed"
        found = parse(self.cluster.exec(1, command, HANG_S).text) if groups else {}
        wrong = [f"{key[0]}: {key[1]} #{key[2]}: {found[key][0]}, expected {result}"
                 for key, result in expected.items() if key in found and found[key][0] != result]
        missing = [key for key in expected if key not in found]
        stops = {group: f"{group}: no result from {probe}" for group, probe, _ in reversed(missing)}
        messages = [group for group, probe, _ in found if not probe]
        summary = f"{kind} in {place}: of {len(expected)} probes, {len(wrong)} differ and {len(missing)} did not run"
        print("", *wrong, *stops.values(), *messages, summary, sep="\n")
        assert len(wrong) + len(missing) == 0, summary


@contextlib.contextmanager
def probed(test_name, subject, **settings):
    """One node that has both programs."""
    with tempfile.TemporaryDirectory(prefix="shoal-t") as name:
        os.chmod(name, 0o755)
        programs = {kind: Path(name, f"{kind}-probes") for kind in COMPILERS}
        for kind, program in programs.items():
            subprocess.run([*COMPILERS[kind], "-D_GNU_SOURCE", "-O0", "-w", "-s", "-pthread", f"-I{SOURCES}", SOURCES / "probe.c",
                            *sorted((SOURCES / subject).glob("*.c")), "-o", program], check=True)
        expected = on_host(programs["linux"])
        with booted(test_name, 1, build=image_with(Path(name), programs.values()), **settings) as cluster:
            yield Probes(cluster, expected)
