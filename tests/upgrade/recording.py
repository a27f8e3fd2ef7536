"""What the parts of record_release.py share: commands, SSH keys and disks of the cluster that is being recorded."""
import json
import pathlib
import subprocess
from collections.abc import Callable
from typing import Any

Login = Callable[[str], str]  # runs a command through SSH, and returns its output


def say(cluster: Any, command: str, node: int = 1) -> str:
    result = cluster.exec(node, command, limit=300)
    assert result.status == 0, (command, result)
    return str(result.text)


def output_of(cluster: Any, command: str) -> bytes:
    done = cluster.ssh(1, command)
    assert done.returncode == 0, (command, done.stderr)
    return bytes(done.stdout)


def ask(cluster: Any, questions: list[str]) -> dict[str, str]:
    return {question: say(cluster, question) for question in questions}


def create_key(file: pathlib.Path) -> str:
    """Returns the public key."""
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "user", "-f", file], check=True)
    return file.with_suffix(".pub").read_text().strip()


def login_with(cluster: Any, file: pathlib.Path, *options: str) -> Login:
    ssh = ["ssh", "-F", "none", "-p", str(cluster.forward(1, 22)), "-i", str(file), "-oIdentitiesOnly=yes",
           "-oStrictHostKeyChecking=no", f"-oUserKnownHostsFile={file.with_name('known_hosts')}", *options, "127.0.0.1"]
    return lambda command: subprocess.check_output([*ssh, command], stdin=subprocess.DEVNULL, text=True)


def add_key(cluster: Any, file: pathlib.Path, words: str) -> Login:
    say(cluster, f"echo '{create_key(file)}' | access add-key {words}")
    return login_with(cluster, file)


def create_disk(file: pathlib.Path, size: int) -> dict[str, list[str]]:
    """Returns the settings that attach it to a node, under the name of the file."""
    file.parent.mkdir(exist_ok=True)
    with open(file, "wb") as image:
        image.truncate(size)
    return {"extra": ["-drive", f"if=none,id={file.name},format=raw,file={file}",
                      "-device", f"virtio-blk-pci,drive={file.name},serial={file.name}"]}


def await_stores(cluster: Any, count: int) -> None:
    def healthy() -> bool:
        status = json.loads(say(cluster, "fs status --json"))
        return bool(status["health"] == "healthy" and [store["state"] for store in status["stores"]] == ["up"] * count)

    cluster.wait_until(healthy, "/data is healthy on all disks")


def count_usage(cluster: Any, options: str = "") -> Any:
    command = f"fs usage {options} --json"
    return json.loads(cluster.wait_until(lambda: (result := cluster.exec(1, command)).status == 0 and result, "the count").text)


def cut_power(cluster: Any, nodes: tuple[int, ...]) -> None:
    """Keeps the runner's folder, without the paths of this host."""
    for node in nodes:
        cluster.kill(node)
    cluster.down(keep=True)
    settings = pathlib.Path(cluster.folder, "settings.json")
    settings.write_text(json.dumps(dict(json.loads(settings.read_text()), build="", node_settings={})))
