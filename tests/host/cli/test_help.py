"""`help COMMAND` names every option and subcommand that the sources declare."""
import re
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
TABLE = re.compile(r"struct cli_option ([a-z]+)\w*_options\[\] = \{(.*?)\};", re.S)
OPTION = re.compile(r"""CLI_(?:FLAG|TEXT|NUMBER|CALL)\((?:"([\w-]+)"|NULL),\s*(?:'(\w)'|0),""")
WITHOUT_PAGE = {"blast", "task", "step"}  # a tool of the benchmarks; task-start, step-agent and step-rank serve jobs


def pages():
    text = "".join(page.read_text() for page in (TOP / "user/share/help").iterdir())
    return dict(entry.split("\n", 1) for entry in re.split(r"^== ", text, flags=re.M)[1:])


def omitted(page, words):
    text = re.sub(r"^\$ .*", "", page, flags=re.M)
    return [word for word in words if not re.search(rf"(?<![\w-]){re.escape(word)}(?![\w-])", text)]


def first_column(path, table):
    rows = re.search(rf"\}} {table}\[\] = \{{(.*?)\n\}};", (TOP / path).read_text(), re.S)[1]
    names = re.findall(r'^    \{"([\w-]+)",', rows, re.M)
    assert len(names) > 10
    return names


def test_options_of_every_command():
    help_of, missing, commands = pages(), {}, set()
    for source in (TOP / "user").rglob("*.c"):
        text = source.read_text()
        tables = TABLE.findall(text)
        found = sum(len(OPTION.findall(body)) for _, body in tables)
        assert found == len(re.findall(r"CLI_(?:FLAG|TEXT|NUMBER|CALL)\(", text)), f"{source}: name the table COMMAND_options"
        for command, body in tables:
            commands.add(command)
            words = [dashes + word for option in OPTION.findall(body) for dashes, word in zip(("--", "-"), option) if word]
            if command not in WITHOUT_PAGE and (absent := omitted(help_of[command], words)):
                missing.setdefault(command, []).extend(absent)
    assert len(commands) > 30 and not missing


def test_options_of_a_job():
    options = [f"--{key}" for key in first_column("lib/sched/spec/options.c", "options") if key != "command"]
    assert not omitted(pages()["run"], options)
    assert not omitted(pages()["on"], ["--label", "--net", "--image", "--env", "--mem", "--cpu"])


def test_subcommands_of_job():
    assert not omitted(pages()["job"], [f"job {name}" for name in first_column("user/bin/shoal/jobs/job.c", "subcommands")])
