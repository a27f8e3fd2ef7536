"""Runs the tests in a package's debian/tests on the Linux host, and as an account in /data, and compares the results.

Both systems run the same image, in the same folder. Linux runs it under bubblewrap, without a network. A test passes by
autopkgtest's rules. Many scripts ignore a failed command or check no result, so the outputs must also be equal.
"""
import contextlib
import io
import re
import shlex
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import downloads
from access_clients import Visitor, ok, run
from clusters import booted
from debian.deb822 import Deb822
from images import add_image, debian_image
from limits import HANG_S
from science_packages import Package
from shoalbench.image_guest import write_file_system

HOME = "/data/home/alice"
LINUX_ETC = {"passwd": f"alice:x:1000:1000::{HOME}:/bin/bash\n", "group": "alice:x:1000:\n",
             "hosts": "127.0.0.1 localhost node1\n"}
LIMIT_S = 2 * HANG_S


class DebianTest(NamedTuple):
    name: str
    command: str
    allows_stderr: bool


class Outcome(NamedTuple):
    status: int
    stdout: str
    stderr: str

    @property
    def text(self) -> str:
        return self.stdout + self.stderr


class Systems(NamedTuple):
    linux_root: Path
    alice: Visitor


@contextlib.contextmanager
def linux_root(image: Path) -> Iterator[Path]:
    with tempfile.TemporaryDirectory() as folder:
        root, file_system = Path(folder, "root"), Path(folder, "root.erofs")
        write_file_system(image, file_system)
        ok(run("fsck.erofs", f"--extract={root}", file_system))
        file_system.unlink()
        for name, text in LINUX_ETC.items():
            (root / "etc" / name).write_text(text)
        yield root


@contextlib.contextmanager
def both_systems(name: str, packages: list[Package], folder: Path) -> Iterator[Systems]:
    """`name` is the test file's stem. `folder` takes the account's key."""
    image = debian_image(sorted({need for package in packages for need in package.needs.split()}), is_installed=True)
    with linux_root(image) as root, booted(name, 1, mem=3072, smp="2", direct=True, disk_size=8 << 30) as cluster:
        add_image(cluster, "science", image)
        ok(cluster.ssh(1, "image default --all science"))
        alice = Visitor(cluster, folder)
        ok(cluster.ssh(1, "access add-key alice --role account", alice.public))
        yield Systems(root, alice)


def tests_in(source: Path) -> Iterator[DebianTest]:
    """The tests that debian/tests/control defines, named as autopkgtest names them."""
    commands = 0
    for stanza in Deb822.iter_paragraphs((source / "debian/tests/control").read_text(), use_apt_pkg=False):
        allows_stderr = "allow-stderr" in stanza.get("Restrictions", "")
        if "Test-Command" in stanza:
            commands += 1
            yield DebianTest(f"command{commands}", shlex.join(["bash", "-ec", stanza["Test-Command"]]), allows_stderr)
        for name in stanza.get("Tests", "").replace(",", " ").split():
            yield DebianTest(name, f"chmod +x debian/tests/{name} && debian/tests/{name}", allows_stderr)


def archive_of(package: Package, source: Path) -> bytes:
    """The parts of the source tree that the tests read."""
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as archive:
        for pattern in ("debian/control", "debian/tests", *package.reads.split()):
            paths = sorted(source.glob(pattern))
            assert paths, f"{package.name} has no {pattern}"
            for path in paths:
                archive.add(path, path.relative_to(source))
    return data.getvalue()


def script_of(package: Package, test: DebianTest) -> str:
    """For bash, with the archive on its standard input."""
    folder = f"{HOME}/{package.name}-{test.name}"
    return (f"set -e; mkdir -p {folder}/{{source,work,tmp}}; cd {folder}/source; tar -x --no-same-owner; "
            f"export AUTOPKGTEST_TMP={folder}/work TMPDIR={folder}/tmp LANG=C.UTF-8; "
            f"timeout -k 5 {LIMIT_S} sh -c {shlex.quote(test.command)} </dev/null")


def outcome_of(*command: str | Path, archive: bytes) -> Outcome:
    done = run(*command, stdin=archive, timeout=LIMIT_S + HANG_S)
    return Outcome(done.returncode, done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace"))


def on_linux(root: Path, script: str, archive: bytes, folder: Path) -> Outcome:
    """`folder` becomes the home directory."""
    (folder / "home").mkdir(exist_ok=True)
    mounts: list[str | Path] = []
    for path in root.iterdir():
        mounts += ["--symlink", path.readlink()] if path.is_symlink() else ["--ro-bind", path]
        mounts.append(f"/{path.name}")
    return outcome_of("bwrap", "--unshare-all", "--die-with-parent", "--uid", "1000", "--gid", "1000", "--cap-drop", "ALL",
                      "--hostname", "node1", *mounts, "--dev", "/dev", "--proc", "/proc", "--ro-bind", "/sys", "/sys",
                      "--tmpfs", "/tmp", "--bind", folder / "home", HOME, "env", "-i", "PATH=/usr/bin:/usr/sbin",
                      f"HOME={HOME}", "USER=alice", "bash", "-c", script, archive=archive)


def has_passed(test: DebianTest, outcome: Outcome) -> bool:
    return outcome.status == 0 and (test.allows_stderr or not outcome.stderr)


def constant_lines(package: Package, text: str) -> list[str]:
    return re.sub(package.varies, "", text).splitlines()


def assert_same_as_on_linux(systems: Systems, package: Package, folder: Path, logs: Path) -> None:
    source = downloads.debian_source(package.name)
    tests = list(tests_in(source))
    assert tests
    archive = archive_of(package, source)
    for test in tests:
        script = script_of(package, test)
        linux = on_linux(systems.linux_root, script, archive, folder)
        (logs / f"{test.name}.linux.txt").write_text(linux.text)
        assert has_passed(test, linux), f"{test.name} fails on Linux with status {linux.status}: {linux.stderr}"
        shoal = outcome_of(*systems.alice.ssh, script, archive=archive)
        (logs / f"{test.name}.shoal.txt").write_text(shoal.text)
        assert has_passed(test, shoal), f"{test.name} fails with status {shoal.status}: {shoal.stderr}"
        assert constant_lines(package, shoal.text) == constant_lines(package, linux.text), test.name
