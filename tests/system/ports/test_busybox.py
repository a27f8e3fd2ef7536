"""BusyBox's own test suites, for the shell and for the tools, on Shoal."""
import re
import subprocess
import tarfile

import pytest

from sdk_build import BUILD, TOP, image_with, make

HANG_S = 1800.0
SOURCE = BUILD / "third_party" / "busybox" / "src"
KNOWN_FAILURES = {line for line in (TOP / "tests/golden/busybox_failures.txt").read_text().splitlines() if line[:1] != "#"}


@pytest.fixture
def run(tmp_path, node, logs):
    make("build/sdk.stamp")
    with tarfile.open(tmp_path / "suites.tar", "w", format=tarfile.GNU_FORMAT) as archive:
        archive.add(SOURCE / "testsuite", "testsuite")
        archive.add(SOURCE / "shell" / "ash_test", "ash_test")
        archive.add(BUILD / "archives" / "busybox" / ".config", ".config")
        for helper in ("printenv", "recho", "zecho"):
            subprocess.run([BUILD / "sdk/bin/shoal-cc", "-w", "-s", SOURCE / f"shell/ash_test/{helper}.c",
                            "-o", tmp_path / helper], check=True)
            archive.add(tmp_path / helper, f"ash_test/{helper}")
    cluster = node(build=image_with(tmp_path, [tmp_path / "suites.tar"]), mem=256)
    cluster.wait_shell(1, HANG_S)

    def run_suite(command):
        unpack = "mkdir suites; cd suites; tar xf /bin/suites.tar; ln -s /bin/busybox .; ln -s /bin/ash ../.config ash_test"
        with open(logs / "suite.log", "wb", buffering=0) as log:
            cluster.exec(1, f"{unpack}; {command}", limit=HANG_S, on_output=log.write)
        return (logs / "suite.log").read_text(errors="replace")

    return run_suite


def judge(passed, failed, least):
    print(f"{len(passed)} passed, {len(failed)} failed")
    assert set(failed) - KNOWN_FAILURES == set()
    assert len(passed) >= least


def test_shell_suite(run):
    output = run("cd ash_test; rm -r ash-z_slow; ./run-all; head -n 30 *.fail")  # one test of thousands of forks
    judge(re.findall(r"^(\S+): ok$", output, re.M), re.findall(r"^(\S+): fail$", output, re.M), 300)


def test_tools_suite(run):
    output = run("cd testsuite; SKIP_KNOWN_BUGS=1 SKIP_INTERNET_TESTS=1 ./runtest -v")
    judge(re.findall(r"^PASS: (.*)$", output, re.M), re.findall(r"^FAIL: (.*)$", output, re.M), 500)
