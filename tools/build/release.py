"""Packs or installs what users need to run Shoal without a checkout. The paths in a release are those of a built clone."""
import argparse
import dataclasses
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "tools"))

from shoalsources import THIRD_PARTY, FetchError, files, record, spdx  # noqa: E402

CONTENTS = ["README.md", "CHANGELOG.md", "CONTRIBUTING.md", "LICENSE", "docs", "user/servers/access/web/openapi.yaml",
            "tools/cluster", "tools/shoalcluster", "tools/pxe", "tools/shoalpxe", "tools/mkdisk.sh", "tools/build/mkdisk.sh",
            "tools/shoalimages", "tools/build/setup.sh", "tools/build/packages",
            "tools/build/mkimage.py", "build/BOOTX64.EFI", "build/kernel.elf", "build/shoal.img",
            "build/bios-notice.0", "build/check-config", "build/sdk"]
COMMANDS = {"shoal-cluster": "tools/cluster", "shoal-pxe": "tools/pxe", "shoal-cc": "build/sdk/bin/shoal-cc"}
LINKED_HOST_PACKAGES = {"gnu-efi": "BSD-2-Clause AND BSD-3-Clause", "libc6-dev": "LGPL-2.1-or-later", "libjs-dygraphs": "MIT",
                        "tzdata": "NOASSERTION"}
NOTICE_FILES = ["debian/copyright", "LICENSE", "LICENSE-MIT", "COPYING", "COPYRIGHT"]  # the first that a source has
INSTALLED_TREE = "lib/shoal"
USER_PAGES = ["docs/guide", "docs/operations", "docs/reference", "docs/programming"]
RUN_OPTIONS = {"N": "-n", "BOOT": "--boot", "MEM": "--mem", "SMP": "--smp", "KEEP": "--dir", "DISK_SIZE": "--disk-size",
               "FRESH": "--fresh"}


def version() -> str:
    """The newest version in the changelog."""
    return str(re.findall(r"^## (\d[\w.]*)", (TOP / "CHANGELOG.md").read_text(), re.M)[0])


def output_of(*command: str | Path) -> str:
    return subprocess.check_output(command, text=True).strip()


def epoch_s() -> int:
    """The one time that a release contains: that of its commit."""
    if bundle := record.bundle():
        return int(bundle["epoch_s"])
    if given := os.environ.get("SOURCE_DATE_EPOCH"):
        return int(given)
    return int(output_of("git", "log", "-1", "--format=%ct") if (TOP / ".git").exists() else time.time())


def sources() -> list[record.Record]:
    return record.all_of_release(with_linux=b"bin/linux_driver" in (TOP / "build/root.list").read_bytes())


def host_packages() -> dict[str, tuple[str, str]]:
    """The version and the licence of each package of the host from which the build copies."""
    return {name: (output_of("dpkg-query", "--show", "--showformat=${Version}", name), licence)
            for name, licence in LINKED_HOST_PACKAGES.items()}


def host_versions() -> dict[str, str]:
    """All on which the bytes of a release depend, besides its bundle."""
    compilers = {name: output_of(name, "--version").partition("\n")[0] for name in ("clang", "ld.lld", "gcc", "ld")}
    return compilers | {name: installed for name, (installed, _) in host_packages().items()}


def notice_of(source: record.Record) -> Path:
    for name in NOTICE_FILES:
        if (path := THIRD_PARTY / source.name / "src" / name).is_file():
            return path
    raise FetchError(f"the source of {source.name} has no licence notice; expected one of {', '.join(NOTICE_FILES)}")


def copy_notices(folder: Path) -> None:
    """The licence notice of each third-party package. Its name gives the exact source version."""
    notices = {source.title(): notice_of(source) for source in sources()}
    notices.update({name: Path("/usr/share/doc", name, "copyright") for name in LINKED_HOST_PACKAGES})
    shutil.copytree("/usr/share/common-licenses", folder / "common-licenses")  # the full texts to which the notices refer
    for name, notice in notices.items():
        shutil.copy(notice, folder / f"{name}.txt")


def list_sources(all_sources: list[record.Record]) -> str:
    lacking = [source for source in all_sources if source.lacking]
    lines = [f"Debian source packages of this release. {len(lacking)} of {len(all_sources)} may lack Debian's fixes.", ""]
    for source in all_sources:
        lines += [source.title(), *(f"    MISSING FIXES: {lack}" for lack in source.lacking)]
    return "\n".join(lines) + "\n"


def write_disk(tree: Path) -> None:
    """The build's own disk has the times at which its files were written."""
    parts = [tree / "build" / name for name in ("disk.img", "BOOTX64.EFI", "shoal.img", "shoal.conf")]
    subprocess.run([TOP / "tools/build/mkdisk.sh", *parts], env={**os.environ, "SOURCE_DATE_EPOCH": str(epoch_s()), "TZ": "UTC"},
                   check=True)


def run_command(match: re.Match[str]) -> str:
    options = [RUN_OPTIONS[name] if name == "FRESH" else f"{RUN_OPTIONS[name]} {value}"
               for name, value in re.findall(r"(\w+)=(\S+)", match[1])]
    return " ".join(["shoal-cluster run", *options])


def for_a_release(page: str) -> str:
    """The manual names a clone's commands. This gives the release's, and marks those that only a clone has."""
    for command, path in COMMANDS.items():
        page = re.sub(rf"(?<![\w/]){re.escape(path)}(?![\w/-])", command, page)
    page = re.sub(rf"make run((?: (?:{'|'.join(RUN_OPTIONS)})=[^\s`]+)*)", run_command, page)
    page = re.sub(r"^ *make sdk\n", "", page, flags=re.M)
    return re.sub(r"`make [a-z][^`\n]*`", r"\g<0> (in a clone)", page)


def link_commands(folder: Path, relative_tree: str) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    for command, path in COMMANDS.items():
        (folder / command).symlink_to(f"{relative_tree}/{path}")


def assemble(tree: Path, configuration: str) -> None:
    for name in CONTENTS:
        (tree / name).parent.mkdir(parents=True, exist_ok=True)
        if (TOP / name).is_dir():
            shutil.copytree(TOP / name, tree / name, symlinks=True, ignore=shutil.ignore_patterns("__pycache__"))
        else:
            shutil.copy2(TOP / name, tree / name, follow_symlinks=False)
    shutil.copy2(TOP / configuration, tree / "build/shoal.conf")
    for page in (page for folder in USER_PAGES for page in (tree / folder).glob("*.md") if page.name != "install.md"):
        page.write_text(for_a_release(page.read_text()))
    copy_notices(tree / "licenses")
    write_disk(tree)
    (tree / "SOURCES").write_text(list_sources(sources()))
    components = spdx.document(version(), epoch_s(), sources(), host_packages(), output_of("gcc", "-dumpfullversion"))
    (tree / "SOURCES.spdx.json").write_text(components)
    link_commands(tree / "bin", "..")
    (tree / "VERSION").write_text(version() + "\n")


def pack(tree: Path, archive_path: Path) -> None:
    """The archive depends on nothing but the files' names, contents and executable bits. It appears only when it is complete."""
    time_s = epoch_s()

    def normal(member: tarfile.TarInfo) -> tarfile.TarInfo:
        member.uid = member.gid = 0
        member.uname = member.gname = "root"
        member.mtime = time_s
        member.mode = 0o755 if member.mode & 0o100 else 0o644
        return member

    draft = tree.with_name("draft.tar")
    with tarfile.open(draft, "w") as archive:
        archive.add(tree, tree.name, filter=normal)
    if archive_path.suffix == ".gz":
        subprocess.run(["gzip", "-4", "--no-name", draft], check=True)
        draft = draft.with_suffix(".tar.gz")
    print(draft.replace(archive_path))


def warn_of_other_host() -> None:
    if bundle := record.bundle():
        for name, installed in host_versions().items():
            if (released := bundle["host"].get(name, "none")) != installed:
                print(f"dist: WARNING: the bytes can differ from the release's. Its {name} was {released}, and this host has "
                      f"{installed}", file=sys.stderr)


def dist(folder: Path) -> None:
    name = f"shoal-{version()}"
    warn_of_other_host()
    with tempfile.TemporaryDirectory(dir=folder) as work:
        assemble(Path(work, name), "boot/shoal.conf")  # the copy in build may have an operator's keys
        shutil.copy(Path(work, name, "SOURCES.spdx.json"), folder / f"{name}.spdx.json")
        pack(Path(work, name), folder / f"{name}.tar.gz")


def own_files() -> list[str]:
    """As the build has read them, with any edits that are not committed. An untracked file may be a source or a secret."""
    if bundle := record.bundle():
        return list(bundle["files"])
    if untracked := output_of("git", "ls-files", "--others", "--exclude-standard", "--directory", "--no-empty-directory"):
        sys.exit("sources: git does not track these files. Add those that belong to the release, and move the others:\n"
                 + untracked)
    names = output_of("git", "ls-files", "-z", "--cached").split("\0")
    return sorted({name for name in names if name and os.path.lexists(name)})


def bundle_sources(folder: Path) -> None:
    """Shoal's own source, and the archives from which each third-party package was unpacked."""
    with tempfile.TemporaryDirectory(dir=folder) as work:
        tree, names = Path(work, f"shoal-{version()}-sources"), own_files()
        for name in names:
            (tree / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(name, tree / name, follow_symlinks=False)
        (tree / files.BUNDLED).mkdir()
        for file in (file for source in sources() for file in source.files):
            files.obtain(file, tree / files.BUNDLED)
        index = {"epoch_s": epoch_s(), "host": host_versions(), "files": names,
                 "sources": [dataclasses.asdict(source.without_mirror()) for source in sources()]}
        (tree / record.BUNDLED).write_text(json.dumps(index, indent=1) + "\n")
        pack(tree, folder / f"{tree.name}.tar")


def uninstall(prefix: Path) -> None:
    tree = prefix / INSTALLED_TREE
    if tree.exists():
        if not (tree / "VERSION").exists():
            sys.exit(f"{tree} is not a Shoal installation; move it or choose another PREFIX")
        shutil.rmtree(tree)
    for command in COMMANDS:
        (prefix / "bin" / command).unlink(missing_ok=True)


def install(prefix: Path) -> None:
    """An earlier installation is replaced only when the new tree is complete."""
    tree = prefix / INSTALLED_TREE
    tree.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=tree.parent) as work:
        assemble(Path(work, "tree"), "build/shoal.conf")
        uninstall(prefix)
        Path(work, "tree").rename(tree)
    link_commands(prefix / "bin", f"../{INSTALLED_TREE}")
    print(f"Installed {', '.join(COMMANDS)} in {prefix / 'bin'}. Start with: shoal-cluster run")


def main() -> None:
    actions = {"dist": dist, "sources": bundle_sources, "install": install, "uninstall": uninstall}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("action", choices=actions)
    parser.add_argument("folder", type=Path, help="where the tarball goes, or the prefix")
    options = parser.parse_args()
    folder = options.folder.expanduser().absolute()
    os.chdir(TOP)
    try:
        actions[options.action](folder)
    except (OSError, FetchError, subprocess.CalledProcessError) as error:
        sys.exit(f"{options.action}: {error}")


if __name__ == "__main__":
    main()
