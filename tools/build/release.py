"""Packs or installs what users need to run Shoal without a checkout. The paths in a release are those of a built clone."""
import argparse
import re
import shutil
import sys
import tarfile
import tempfile
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
CONTENTS = ["README.md", "CHANGELOG.md", "CONTRIBUTING.md", "LICENSE", "docs", "user/servers/access/web/openapi.yaml",
            "tools/cluster", "tools/shoalcluster", "tools/pxe", "tools/shoalpxe", "tools/mkdisk.sh", "tools/build/mkdisk.sh",
            "tools/shoalimages", "tools/build/setup.sh", "tools/build/packages",
            "tools/build/mkimage.py", "build/BOOTX64.EFI", "build/kernel.elf", "build/shoal.img", "build/shoal.conf",
            "build/disk.img", "build/bios-notice.0", "build/check-config", "build/sdk"]
COMMANDS = {"shoal-cluster": "tools/cluster", "shoal-pxe": "tools/pxe", "shoal-cc": "build/sdk/bin/shoal-cc"}
LINKED_HOST_PACKAGES = ["gnu-efi", "libjs-dygraphs", "tzdata"]
INSTALLED_TREE = "lib/shoal"
USER_PAGES = ["docs/guide", "docs/operations", "docs/reference", "docs/programming"]
RUN_OPTIONS = {"N": "-n", "BOOT": "--boot", "MEM": "--mem", "SMP": "--smp", "KEEP": "--keep --dir", "DISK_SIZE": "--disk-size"}


def version() -> str:
    """The newest version in the changelog."""
    return str(re.findall(r"^## (\d[\w.]*)", (TOP / "CHANGELOG.md").read_text(), re.M)[0])


def copy_notices(folder: Path) -> None:
    """Debian's copyright file of each third-party package. Its name gives the exact source version."""
    notices = {path.read_text().strip(): path.parent / "src/debian/copyright" for path in TOP.glob("build/third_party/*/version")}
    notices.update({name: Path("/usr/share/doc", name, "copyright") for name in LINKED_HOST_PACKAGES})
    shutil.copytree("/usr/share/common-licenses", folder / "common-licenses")  # the full texts to which the notices refer
    for name, notice in notices.items():
        if notice.exists():
            shutil.copy(notice, folder / f"{name}.txt")


def source_line(folder: Path) -> str:
    fixes = folder / "fixes"
    lacking = fixes.read_text().strip() if fixes.exists() else "unknown, because an earlier release's build fetched it"
    return (folder / "version").read_text().strip() + (f"\n    MISSING FIXES: {lacking}\n" if lacking else "\n")


def list_sources(third_party: Path) -> str:
    lines = [source_line(path.parent) for path in sorted(third_party.glob("*/version"))]
    lacking = sum("MISSING FIXES" in line for line in lines)
    return f"Debian source packages of this release. {lacking} of {len(lines)} may lack Debian's fixes.\n\n" + "".join(lines)


def run_command(match: re.Match[str]) -> str:
    options = [f"{RUN_OPTIONS[name]} {value}" for name, value in re.findall(r"(\w+)=(\S+)", match[1])]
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


def assemble(tree: Path) -> None:
    for name in CONTENTS:
        (tree / name).parent.mkdir(parents=True, exist_ok=True)
        if (TOP / name).is_dir():
            shutil.copytree(TOP / name, tree / name, symlinks=True, ignore=shutil.ignore_patterns("__pycache__"))
        else:
            shutil.copy2(TOP / name, tree / name, follow_symlinks=False)
    for page in (page for folder in USER_PAGES for page in (tree / folder).glob("*.md") if page.name != "install.md"):
        page.write_text(for_a_release(page.read_text()))
    copy_notices(tree / "licenses")
    (tree / "SOURCES").write_text(list_sources(TOP / "build/third_party"))
    link_commands(tree / "bin", "..")
    (tree / "VERSION").write_text(version() + "\n")


def owned_by_root(member: tarfile.TarInfo) -> tarfile.TarInfo:
    member.uid = member.gid = 0
    member.uname = member.gname = "root"
    return member


def dist(folder: Path) -> None:
    name = f"shoal-{version()}"
    with tempfile.TemporaryDirectory(dir=folder) as work:
        draft = Path(work, f"{name}.tar.gz")
        assemble(Path(work, name))
        with tarfile.open(draft, "w:gz", compresslevel=4) as archive:
            archive.add(Path(work, name), name, filter=owned_by_root)
        print(draft.replace(folder / draft.name))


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
        assemble(Path(work, "tree"))
        uninstall(prefix)
        Path(work, "tree").rename(tree)
    link_commands(prefix / "bin", f"../{INSTALLED_TREE}")
    print(f"Installed {', '.join(COMMANDS)} in {prefix / 'bin'}. Start with: shoal-cluster run")


def main() -> None:
    actions = {"dist": dist, "install": install, "uninstall": uninstall}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("action", choices=actions)
    parser.add_argument("folder", type=Path, help="where the tarball goes, or the prefix")
    options = parser.parse_args()
    try:
        actions[options.action](options.folder.expanduser())
    except OSError as error:
        sys.exit(f"{options.action}: {error}")


if __name__ == "__main__":
    main()
