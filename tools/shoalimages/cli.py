"""`tools/cluster image`: builds an image file, and sends it to `image import` on a node over SSH."""
import argparse
import contextlib
import os
import re
import shlex
import shutil
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

from shoalcluster.paths import ClusterError
from shoalcluster.remote import RemoteAccess

from . import imagefile, programs, sources
from .arguments import ActionParser

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._:-]{0,62}")  # as image_name_is_valid in user/lib/images/store.c
LOGIN_IMAGE = "debian"
LOGIN_PACKAGES = ("apt,bash-completion,bzip2,ca-certificates,curl,environment-modules,file,git,htop,less,make,mawk,nano,"
                  "netbase,openssh-client,procps,python3,python3-venv,rsync,time,tmux,unzip,vim-tiny,xz-utils")
SEND_BYTES = 256 << 10
ClusterOf = Callable[[argparse.Namespace], RemoteAccess]


def work_folder() -> tempfile.TemporaryDirectory[str]:
    return tempfile.TemporaryDirectory(prefix="shoal-image-", dir=programs.SCRATCH)


def apply_options(config: imagefile.Config, options: argparse.Namespace) -> None:
    for variable in options.env:
        name, equals, _ = variable.partition("=")
        if not name or not equals:
            raise ClusterError(f"--env {variable}: expected NAME=VALUE")
        config.environment = [old for old in config.environment if not old.startswith(name + "=")] + [variable]
    if options.entrypoint is not None:
        config.entry_point, config.command = options.entrypoint, []
    if options.directory is not None:
        config.directory = options.directory
    if config.directory and not config.directory.startswith("/"):
        config.directory = "/" + config.directory


def build(options: argparse.Namespace, work: Path) -> Path:
    """The image file that the options describe: the source itself, or a new file in `work`."""
    source = options.source
    if (source is None) == (options.debian is None):
        raise ClusterError("give either a SOURCE or --debian PACKAGE,...")
    if options.debian is not None:
        source = str(work / "debian.tar")
        sources.bootstrap_debian(options.debian.replace(",", " ").split(), Path(source))
    elif os.path.isfile(source) and imagefile.is_image_file(Path(source)):
        if options.env or options.entrypoint is not None or options.directory is not None:
            raise ClusterError(f"{source} is a finished image; give --env, --entrypoint and --directory when you build it")
        return Path(source)
    root, config = sources.unpack(source, work, options.insecure)
    if not any(root.iterdir()):
        raise ClusterError(f"{source} has no files")
    sources.check_architecture(root)
    apply_options(config, options)
    if not sources.is_root():
        programs.say("all files will belong to root; build the image as root to keep their owners")
    imagefile.write(root, config, work / "image", keep_owners=sources.is_root())
    return work / "image"


def send(ssh: list[str], name: str, image: Path) -> int:
    """Returns the exit status of `image import`, which prints the result."""
    progress = programs.Progress("sending", image.stat().st_size)
    with image.open("rb") as source, subprocess.Popen([*ssh, f"image import {name}"], stdin=subprocess.PIPE) as importer:
        assert importer.stdin
        with contextlib.suppress(BrokenPipeError), importer.stdin:
            while part := source.read(SEND_BYTES):
                importer.stdin.write(part)
                progress.reached(source.tell())
    return importer.returncode


def ssh_command(options: argparse.Namespace, cluster_of: ClusterOf) -> list[str]:
    if options.ssh:
        programs.require("ssh")
        return ["ssh", "-T", *options.ssh]
    cluster = cluster_of(options)
    node = next((node for node, state in cluster.node_states().items() if state not in ("off", "paused")), 1)
    return [*cluster.openssh("ssh", node), f"node{node}"]


def run_remotely(ssh: list[str], *words: str, quiet: bool = False) -> int:
    return subprocess.run([*ssh, shlex.join(["image", *words])], stdin=subprocess.DEVNULL, check=False,
                          stdout=subprocess.DEVNULL if quiet else None).returncode


def add(options: argparse.Namespace, cluster_of: ClusterOf) -> int:
    if not NAME.fullmatch(options.image) or options.image == "none":
        raise ClusterError(f"'{options.image}' is not a valid image name: 1 to 63 letters, digits, '.', '_', ':' and '-', "
                           "first a letter or digit, and not 'none'")
    ssh = ssh_command(options, cluster_of)
    if run_remotely(ssh, "--help", quiet=True):  # before the build, which can take minutes
        raise ClusterError("cannot run `image` on the cluster")
    with work_folder() as work:
        return send(ssh, options.image, build(options, Path(work)))


def set_up(options: argparse.Namespace, cluster_of: ClusterOf) -> int:
    options.debian = f"{LOGIN_PACKAGES},{options.packages}"
    status = add(options, cluster_of) or run_remotely(ssh_command(options, cluster_of), "default", "--all", options.image)
    if not status:
        print(f"new SSH logins and jobs now use {options.image}; `image default --all --unset` ends that")
    return status


def save(options: argparse.Namespace) -> int:
    with work_folder() as work, tempfile.TemporaryDirectory(dir=options.file.parent, prefix=".image-") as beside:
        Path(shutil.copy(build(options, Path(work)), beside)).replace(options.file)
    return 0


def run(options: argparse.Namespace, cluster_of: ClusterOf) -> int:
    try:
        if options.action == "add":
            return add(options, cluster_of)
        if options.action == "setup":
            return set_up(options, cluster_of)
        if options.action == "build":
            return save(options)
        words = options.images if options.action == "remove" else ["--json"] * options.json
        return run_remotely(ssh_command(options, cluster_of), options.action, *words)
    except OSError as error:
        raise ClusterError(f"image {options.action}: {error}") from error
    except RecursionError as error:
        raise ClusterError(f"image {options.action}: the source's folders are nested too deeply") from error


def add_source_options(command: ActionParser) -> None:
    command.add_argument("source", nargs="?", metavar="SOURCE",
                         help="a root folder or tarball, an OCI layout, a `docker save` archive, docker://HOST/NAME:TAG, "
                              "or a file of `image build`; - reads an archive from standard input")
    command.add_option("--debian", metavar="PACKAGE,...", help="instead of SOURCE: a Debian system with these packages")
    command.add_option("--env", action="append", default=[], metavar="NAME=VALUE", help="set a variable in the image")
    command.add_option("--entrypoint", type=shlex.split, metavar="COMMAND", help="replace the entry point; '' removes it")
    command.add_option("--directory", metavar="PATH", help="replace the working directory")
    command.add_option("--insecure", action="store_true", help="accept a registry without valid TLS")


def add_options(parser: argparse.ArgumentParser) -> None:
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION", parser_class=ActionParser)
    shared: dict[str, Any] = {"parent": parser, "leading": []}

    def action(name: str, text: str) -> ActionParser:
        command = actions.add_parser(name, help=text, description=text, **shared)
        if name != "build":
            command.add_option("--ssh", type=shlex.split, metavar="'[OPTION...] HOST'",
                               help="use a node of a real cluster, with these arguments of ssh")
            command.add_argument("--dir", default=argparse.SUPPRESS, help=argparse.SUPPRESS)  # in `build`, short for --directory
        command.add_argument("--name", default=argparse.SUPPRESS, help=argparse.SUPPRESS)
        return command

    adding = action("add", "build an image and store it in the cluster")
    adding.add_argument("image", metavar="NAME")
    add_source_options(adding)
    setting_up = action("setup", "build a Debian image with common tools, and make it the default for logins and jobs")
    setting_up.add_option("--packages", default="", metavar="PACKAGE,...", help="also install these")
    setting_up.set_defaults(image=LOGIN_IMAGE, source=None, env=[], entrypoint=None, directory=None, insecure=False)
    building = action("build", "build an image into a file, for a later `image add`")
    building.add_argument("file", type=Path, metavar="FILE")
    add_source_options(building)
    action("list", "list the cluster's images").add_option("--json", action="store_true", help="print JSON")
    action("remove", "remove images from the cluster").add_argument("images", nargs="+", metavar="NAME")
