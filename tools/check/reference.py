"""Generates the manual's reference pages from the lists that the product itself uses."""
import re
import sys
from collections.abc import Callable
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from shoalbench import manual, plots  # noqa: E402

STRING = r'"((?:[^"\\]|\\.)*)"'
VALUE_KINDS = {"NAME": "up to 31 letters, digits and `._-/`", "MACHINES": "list", "ADDRESS": "address", "IPV4": "address",
               "IPV4_LIST": "list", "MAC": "MAC address", "ENDPOINT": "address and port", "HEX_32": "hex digits",
               "HOSTS": "list", "HOST_PORT": "host and port", "LABELS": "list"}
STANDARD_TOOLS = {"80-tools.txt", "90-shell.txt"}
# A link to its page replaces the details of these commands.
DESCRIBED_IN = {command: page for page, names in {
    "jobs.md": "run job", "../operations/membership-and-keys.md": "nodes key reboot poweroff",
    "../operations/recovery.md": "raft",
    "../operations/upgrade-and-backup.md": "upgrade backup", "hardware-tests.md": "hw", "../operations/time.md": "clock",
    "images.md": "image", "access.md": "access", "../operations/mounts.md": "mount",
    "../operations/upgrade-and-backup.md#restore-into-a-new-cluster": "restore",
    "slurm.md": "sbatch srun salloc squeue sacct sstat sprio scancel sinfo scontrol sacctmgr",
}.items() for command in names.split()}
BLOCK = re.compile(r"(<!-- generated: (\w+)([^\n]*) -->\n).*?(<!-- end -->)", re.S)  # a generator and its arguments
PLOT = re.compile(r"\]\(([\w./]*\bplot-(\w+)\.svg)\)")  # a link to a plot, and the plot's name


def table(head: list[str], rows: list[list[str]]) -> str:
    lines = [head, ["---"] * len(head), *rows]
    return "".join("| " + " | ".join(cell.replace("|", "\\|") for cell in line) + " |\n" for line in lines)


def code_block(lines: list[str]) -> str:
    return "".join(f"    {line}\n" for line in lines)


def command_section(entry: str) -> str:
    name, *lines = filter(None, entry.splitlines())
    usage = [line.removeprefix("usage: ") for line in lines if line.startswith("usage: ")]
    examples = [line for line in lines if line.startswith("$ ") and line != f"$ {name}"]
    summary, *details = (line for line in lines if not line.startswith(("usage: ", "$ ")))
    if name in DESCRIBED_IN:
        details, examples = [f"[Details]({DESCRIBED_IN[name]})."], []
    text = "\n".join([summary[0].upper() + summary[1:] + ".", *details]) + "\n"
    return "\n".join(filter(None, [f"### `{name}`\n", code_block(usage), text, code_block(examples)]))


def commands(top: Path) -> str:
    sections = []
    for page in sorted((top / "user/share/help").iterdir()):
        if page.name in STANDARD_TOOLS:
            continue
        title, *entries = re.split(r"^== ", page.read_text(), flags=re.M)
        sections += [f"#{title.strip()}\n", *map(command_section, entries)]
    return "\n".join(sections)


def keys(top: Path) -> str:
    def values(kind: str, detail: str) -> str:
        return ", ".join(f"`{word}`" for word in detail.split("|")) if detail and kind != "NUMBER" else detail
    found = re.findall(rf"^KEY\((\w+),\s*CONFIG_(\w+),\s*{STRING},\s*{STRING}", (top / "lib/base/config_keys.def").read_text(),
                       re.M)
    return table(["Key", "Value", "Meaning"], [[f"`{name}`", values(kind, detail) or VALUE_KINDS.get(kind, "text"), text]
                                               for name, kind, detail, text in found])


def reasons(top: Path) -> str:
    found = re.findall(rf"^REASON\(\w+,\s*\d+,\s*{STRING},\s*{STRING}", (top / "abi/cluster_reasons.def").read_text(), re.M)
    return table(["Reason", "Meaning and next step"], [[f"`{code}`", advice] for code, advice in found if advice])


def linux_calls(top: Path) -> str:
    folder = top / "user/linux"
    sources = {str(source.relative_to(folder)): source.read_text() for source in folder.rglob("*.c")}
    translated = {name for text in sources.values() for name in re.findall(r"^LINUX_CALL\((\w+),", text, re.M)}
    refusals = dict(re.findall(r"^OPTIONAL\((\w+), (\w+)\)", sources["calls.c"], re.M))
    calls = re.findall(r"^CALL\((\d+), (\w+)\)", (top / "user/linux/calls.def").read_text(), re.M)

    def names(wanted: set[str]) -> str:
        return ", ".join(f"`{name}`" for _, name in calls if name in wanted)

    absent = [[f"`{error}`, not logged", names({name for name in refusals if refusals[name] == error})]
              for error in sorted(set(refusals.values()))]
    absent.append(["`ENOSYS`, logged once", names({name for _, name in calls} - translated - refusals.keys())])
    return (f"The runtime translates {len(translated)} of the {len(calls)} calls of Linux 6.1. The others fail:\n\n"
            + table(["Error", "Calls"], absent))


def slurm_options(top: Path) -> str:
    """A source file's options belong to the command in its name, or else to those that its first sentence names.

    An option that a command implements in its own files overrides a shared row of the same name."""
    effects = {"REFUSED": "Refused", "WARNED": "Warning", "REPEATED": "Only sets `{}`", "IGNORED": "No effect"}
    command = r"\b(sbatch|salloc|srun|squeue|sacct|sacctmgr|scancel|sinfo|scontrol|sstat|sprio)(?![a-z])"
    row = rf'\b({"|".join(effects)})\((?:"([\w-]+)"|NULL),\s*([^,]+)(?:,\s*CLI_\w+)?(?:,\s*(?:{STRING}|(\w+)))?\)'
    groups: dict[tuple[str, str], list[str]] = {}
    sources = {source: source.read_text() for source in (top / "user/bin/shoal/slurm").rglob("*.c")}
    implemented = {(user, name) for source, text in sources.items() for user in re.findall(command, source.stem)
                   for name in re.findall(r'\bCLI_\w+\("([\w-]+)"', text)}
    for source, text in sources.items():
        texts = dict(re.findall(rf"^#define (\w+)\s+{STRING}", text, re.M))
        users = re.findall(command, source.stem) or re.findall(command, text.split(".")[0])
        rows = re.findall(row, text)
        assert len(rows) == len(re.findall(rf"(?<!#define )\b(?:{'|'.join(effects)})\(", text)), f"{source}: unreadable option"
        assert users or not rows, f"{source}: name its command in the first sentence"
        for kind, name, letter, cause, macro in rows:
            effect = effects[kind].format(texts[macro] if macro else cause)
            affected = ", ".join(user for user in users if (user, name) not in implemented)
            groups.setdefault((affected, effect), []).append(f"`--{name}`" if name else f"`-{letter[1]}`")
    return table(["Command", "Options", "Result"],
                 [[users, ", ".join(sorted(names)), effect] for (users, effect), names in sorted(groups.items())])


GENERATORS: dict[str, Callable[..., str]] = {
    generate.__name__: generate for generate in (commands, keys, reasons, linux_calls, slurm_options)}
GENERATORS |= {"figures": manual.table, "highlights": manual.selection, "goals": manual.goals,
               "hosts": manual.other_hosts}


def outdated(top: Path) -> dict[Path, str]:
    """The pages whose generated blocks are out of date, and the plots that are, with their new text."""
    pages = {page: BLOCK.sub(lambda block: block[1] + GENERATORS[block[2]](top, *block[3].split()) + block[4], page.read_text())
             for pattern in ("README.md", "docs/*/*.md", "tools/shoalbench/RESULTS.md") for page in top.glob(pattern)}
    drawn = {(page.parent / path).resolve(): plots.draw(top, name)
             for page, text in pages.items() for path, name in PLOT.findall(text)}
    return {file: text for file, text in (pages | drawn).items() if not file.exists() or text != file.read_text()}


def prose(page: Path) -> str:
    """A page's text without its fenced code, where `#` starts no heading and brackets make no link."""
    return re.sub(r"^ *(```+).*?^ *\1", "", page.read_text(), flags=re.M | re.S)


def anchors(page: Path) -> set[str]:
    """The anchors that GitHub gives to a page's headings. It numbers a repeated heading from 1."""
    found: set[str] = set()
    for heading in re.findall(r"^#{1,6} +(.*\S)", prose(page), re.M):
        shown = re.sub(r"\]\([^)]*\)", "", heading)
        anchor = plain = re.sub(r"[^\w -]", "", shown.lower()).replace(" ", "-")
        repeats = 0
        while anchor in found:
            repeats += 1
            anchor = f"{plain}-{repeats}"
        found.add(anchor)
    return found


def broken_links(top: Path, pages: list[str]) -> list[str]:
    """The relative links whose file or heading does not exist."""
    problems = []
    for page in pages:
        for link in re.findall(r"\]\(([^):\s]+)\)", prose(top / page)):
            path, _, anchor = link.partition("#")
            target = (top / page).parent / path if path else top / page
            if not target.exists():
                problems.append(f"{page}: broken link to {path}")
            elif anchor and target.suffix == ".md" and anchor not in anchors(target):
                problems.append(f"{page}: broken link to {link}: no such heading")
    return problems
