"""Fills a folder in build/third_party with a package's source. tools/build/cache.sh runs this if its cache lacks the result.

The record comes in $SHOAL_SOURCE, since the name of the mirror must not be part of the cache's key. Without it, only
the cache counts."""
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from . import THIRD_PARTY, FetchError, files, record

STATUS_NOT_SERVED, STATUS_NOT_OBTAINED = 3, 4

# Shell commands that run in the folder once `src` is there.
TRIMS = {
    # No disk or NIC driver needs these large parts. Linux's build system reads their Kconfig files and Makefiles.
    "linux": """cd src && rm -rf .pc &&
        find arch/!(x86) Documentation sound tools/!(include) fs/!(ramfs|kernfs|sysfs|proc|iomap|nls|notify)/ \\
            drivers/{accel,clk,crypto,gpu,hwmon,iio,infiniband,input,media,net/wireless,pinctrl,staging,usb,video} \\
            ! -type d ! -name 'Kconfig*' ! -name 'Makefile*' ! -name Kbuild -delete""",
    "llhttp": "mv src nodejs && mv nodejs/deps/llhttp src && rm -rf nodejs",
    "mimalloc": "mv src luametatex && mv luametatex/source/libraries/mimalloc src && rm -rf luametatex",
    # The tests and the manual are three quarters of the source. Configure would spend half its time on their rules.
    "openssl": """find src/{demos,doc,fuzz,test} ! -type d ! -name build.info -delete &&
        truncate -s 0 src/{apps,doc,fuzz}/build.info""",
}


def unpack(source: record.Record) -> None:
    folder = THIRD_PARTY / source.name
    with tempfile.TemporaryDirectory(dir=folder) as work:
        paths = [files.obtain(file, Path(work)) for file in source.files]
        if source.is_patched():  # the hashes come from a signed list, so the maintainer's signature adds nothing
            description = next(path for path in paths if path.suffix == ".dsc")
            subprocess.run(["dpkg-source", "--no-check", "--no-copy", "-x", description, folder / "src"], check=True)
        else:
            (folder / "src").mkdir()
            subprocess.run(["tar", "-xf", paths[0], "-C", folder / "src", "--strip-components=1", "--no-same-owner"], check=True)
    subprocess.run(["bash", "-O", "extglob", "-c", TRIMS.get(source.name, "")], cwd=folder, check=True)


def main() -> int:
    if not os.environ["SHOAL_SOURCE"]:
        return STATUS_NOT_OBTAINED
    try:
        unpack(record.from_json(json.loads(os.environ["SHOAL_SOURCE"])))
    except FetchError as error:
        print(error, file=sys.stderr)
        return STATUS_NOT_SERVED if isinstance(error, files.NotServedError) else STATUS_NOT_OBTAINED
    except subprocess.CalledProcessError:
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
