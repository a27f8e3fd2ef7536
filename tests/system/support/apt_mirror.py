"""A Debian image with apt, and a mirror for it."""
import hashlib
import shutil

from access_clients import ok, run
from images import SHELL, debian_image

APT = (*SHELL, "busybox", "diffutils", "dpkg", "passwd", "util-linux", "apt")


def prepare_apt(root):
    (root / "var/lib/dpkg/status").touch()
    for folder in "var/cache/apt/archives/partial", "var/lib/apt/lists/partial", "root":
        (root / folder).mkdir(parents=True, exist_ok=True)
    for name in "passwd", "group":
        master = root / f"usr/share/base-passwd/{name}.master"
        (root / "etc" / name).unlink()
        shutil.copy(master, root / "etc" / name)
    shutil.rmtree(root / "etc/apt/sources.list.d")
    (root / "etc/apt/apt.conf.d/70debconf").unlink(missing_ok=True)
    (root / "etc/apt/sources.list").write_text("deb [trusted=yes] http://127.0.0.1:8080 ./\n")


def image_with_apt():
    return debian_image(APT, prepare_apt)


def make_mirror(folder):
    """One package, whose script adds a user and writes a file as that user.

    Returns the files to serve, which are also in `folder`."""
    control = "Package: greet\nVersion: 1\nArchitecture: all\nMaintainer: Nobody <nobody@example.org>\nDescription: test\n"
    script = """#!/bin/sh -e
        groupadd -g 321 greeter; useradd -u 123 -g greeter greeter; install -d -o greeter -g greeter /var/lib/greet
        setpriv --reuid 123 --regid 321 --clear-groups sh -ec 'cd /var/lib/greet; echo hallo >word; sed -i s/a/e/ word'\n"""
    for name, text in {"DEBIAN/control": control, "DEBIAN/postinst": script,
                       "usr/bin/greet": "#!/bin/sh\necho $(cat /var/lib/greet/word) $SLURM_ARRAY_TASK_ID\n"}.items():
        path = folder / "package" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)
    ok(run("dpkg-deb", "--root-owner-group", "--build", folder / "package", folder / "greet.deb"))
    package = (folder / "greet.deb").read_bytes()
    index = f"{control}Filename: greet.deb\nSize: {len(package)}\nSHA256: {hashlib.sha256(package).hexdigest()}\n"
    (folder / "Packages").write_text(index)
    return {"greet.deb": package, "Packages": index.encode()}
