"""A release works without the checkout, from its tarball and from an installation."""
import os
import re

from access_clients import TOP, ok, run

HELLO = '#include <stdio.h>\n#include <stdlib.h>\nint main(void) { printf("rank %s\\n", getenv("SHOAL_RANK")); }\n'


def release(action, folder):
    ok(run("make", "-s", "build/sdk.stamp", cwd=TOP))
    return ok(run("/usr/bin/python3", TOP / "tools/build/release.py", action, folder)).strip()


def run_a_job(commands, work, boot):
    def user(*command):
        return ok(run(*command, cwd=work, env={"PATH": f"{commands}:/usr/bin:/bin"}))

    cluster = ["shoal-cluster", "--name", f"release-{os.getpid()}"]
    (work / "hello.c").write_text(HELLO)
    user("shoal-cc", "-s", "hello.c", "-o", "hello")
    assert "serve" in user("shoal-pxe", "--help")
    try:
        user(*cluster, "up", "-n", 1, "--boot", boot, "--accel", "tcg")
        user(*cluster, "cp", "hello", "1:/tmp/")
        assert "rank 1" in user(*cluster, "ssh", 1, "run --job --name hi -n 2 /tmp/hello && job wait hi && job logs hi")
    finally:
        user(*cluster, "down")


def test_tarball(tmp_path):
    ok(run("tar", "-xf", release("dist", tmp_path), cwd=tmp_path))
    tree = next(tmp_path.glob("shoal-*/bin")).parent
    assert "openssl_3.5" in (tree / "SOURCES").read_text()
    for title in re.findall(r"^\S+_\S+$", (tree / "SOURCES").read_text(), re.M):
        assert (tree / f"licenses/{title}.txt").stat().st_size, title
    for page in [*tree.glob("docs/guide/*.md"), *tree.glob("docs/operations/*.md")]:
        absent = re.findall(r"^.*(?:`make [^`]*`(?! \(in a clone)|^ *make |[ `]tools/(?:cluster|pxe)).*", page.read_text(), re.M)
        assert page.name == "install.md" or not absent, page
    run_a_job(tree / "bin", tmp_path, "pvh")


def test_install_twice_and_uninstall(tmp_path):
    prefix = tmp_path / "a prefix"
    for _ in range(2):
        release("install", prefix)
    run_a_job(prefix / "bin", tmp_path, "uefi")
    release("uninstall", prefix)
    assert sorted(path.name for path in prefix.rglob("*")) == ["bin", "lib"]
