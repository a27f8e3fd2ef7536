"""Widely used programs of Debian do a small piece of work (debian.sh). An admin works in /tmp, an account in /data."""
import functools
import shutil

import pytest

from access_clients import Visitor, ok
from clusters import booted
from images import SHELL, add_image, debian_image
from limits import HANG_S
from sdk_build import TOP

COMMON = (*SHELL, "mawk", "ncurses-base", "diffutils")
PACKAGES = {
    "tools": "redis-server mariadb-server sqlite3 memcached sysstat btop ncdu prometheus-node-exporter vim nano emacs-nox less "
             "screen git curl gnupg zstd ruby bsdutils",
    "science": "bsdutils g++ make cmake ninja-build meson autoconf ccache python3-scipy python3-pandas python3-matplotlib "
               "python3-sklearn ipython3 r-base-core"}
PROGRAMS = {
    "tools": "redis mariadb sqlite memcached sysstat btop ncdu node_exporter vim nano emacs less screen git perl ruby gnupg zstd",
    "science": "gxx cmake ninja meson autoconf ccache scipy pandas matplotlib scikit_learn joblib ipython r"}
RUNS = [("tools", "admin"), ("tools", "account"), ("science", "account")]


def finish_science(root):
    """Removes large parts that nothing here uses, and does what the script of R's package would."""
    for pattern in ("usr/include/boost", "usr/lib/python3/dist-packages/**/tests", "usr/lib/python3/dist-packages/sympy"):
        for folder in list(root.glob(pattern)):
            shutil.rmtree(folder, ignore_errors=True)
    for pattern in ("usr/lib/x86_64-linux-gnu/openblas*/*.a", "usr/lib/python3*/config*/*.a", "usr/bin/*lto-dump*"):
        for file in list(root.glob(pattern)):
            file.unlink()
    for file in root.glob("usr/lib/R/etc/Renviron.ucf"):
        shutil.copy(file, root / "etc/R/Renviron")
    for file in root.glob("usr/lib/x86_64-linux-gnu/openblas-pthread/*.so.?"):
        link = file.parent.with_name(file.name)
        link.unlink(missing_ok=True)
        link.symlink_to(f"openblas-pthread/{file.name}")


def image_file(name):
    return debian_image((*COMMON, *PACKAGES[name].split()), finish_science if name == "science" else None)


@pytest.fixture(scope="module")
def cluster():
    with booted("test_debian", 1, mem=2048, smp="2", direct=True, disk_size=4 << 30) as running:
        ok(running.ssh(1, "cat > /data/debian.sh", (TOP / "tests/system/debian/debian.sh").read_bytes()))
        yield running


@pytest.fixture(scope="module")
def alice(cluster, tmp_path_factory):
    visitor = Visitor(cluster, tmp_path_factory.mktemp("alice"))
    ok(cluster.ssh(1, "access add-key alice --role account", visitor.public))
    return visitor


@functools.cache
def add_once(cluster, image):
    add_image(cluster, image, image_file(image))


@pytest.mark.parametrize("image, program, who", [(image, name, who) for image, who in RUNS for name in PROGRAMS[image].split()])
def test_program(cluster, alice, image, program, who):
    add_once(cluster, image)
    command = f"image run {image} timeout -k 3 {0.8 * HANG_S} bash /data/debian.sh {program} 2>&1"
    done = alice(f"{command} $HOME") if who == "account" else cluster.ssh(1, f"{command} /tmp")
    text = done.stdout.decode(errors="replace")
    assert done.returncode == 0 and text.endswith("all done\n"), text + ok(cluster.ssh(1, "log | grep Linux; true"))
