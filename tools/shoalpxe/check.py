"""Checks a configuration and prints its settings, or says from the output of `lspci -nn` whether a machine can be a voter."""
import argparse
import sys
from pathlib import Path

from . import DEFAULT_BUILD, PxeError, config, drivers, firmware, lspci, secure_boot
from .fitness import Assessment, Fitness, assess


def check_machine(options: argparse.Namespace, listing: str) -> int:
    devices = lspci.parse(listing)
    image, default_config = options.build / "shoal.img", options.build / "shoal.conf"
    is_built = image.exists() and (options.build / "check-config").exists()
    settings: config.Settings = {}
    if options.config or (is_built and default_config.exists()):
        settings = config.read(options.build, options.config or default_config)
    if is_built or not drivers.of_clone():
        present = drivers.of_image(config.read_image(options.build, image))
    else:
        present = drivers.of_clone()
        print(f"{image} is not built, so this is the verdict for the image of `make pxe-serve`.")
    is_secure = secure_boot.is_on(listing)

    def verdict(candidates: list[drivers.Driver]) -> Assessment:
        result = assess(devices, candidates, settings)
        return result.only_if(secure_boot.CONDITION) if is_secure else result

    best = result = verdict(present)
    print(*result.supported, *result.warnings, *secure_boot.warnings(is_secure), f"This machine {result}.", sep="\n")
    for command, with_debian_firmware in (("`make pxe-serve`", False), (firmware.WITH_DEBIAN, True)):
        if (other := verdict(drivers.of_clone(with_debian_firmware))).fitness < best.fitness:
            print(f"With the image of {command}, it {other}.")
            best = other
    return int(result.fitness == Fitness.UNFIT)


def check(options: argparse.Namespace) -> int:
    is_stdin = options.file == Path("-")
    if is_stdin and sys.stdin.isatty():
        print("Paste the output of `lspci -nn`, then press Ctrl-D.", file=sys.stderr)
    data = sys.stdin.buffer.read() if is_stdin else options.file.read_bytes()
    if lspci.recognizes(text := lspci.decode(data)):
        return check_machine(options, text)
    if is_stdin or options.config:
        raise PxeError("the input lists no PCI device; expected the output of `lspci -nn`")
    path = options.file if options.file.is_file() else Path("/dev/stdin")  # a pipe cannot be read twice
    print(config.render(config.read_for_cluster(options.build, path, data)), end="")
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(prog=f"{sys.argv[0]} check", description=__doc__)
    parser.add_argument("file", type=Path, nargs="?", default="-", help="default: the output of lspci on standard input")
    parser.add_argument("--build", type=Path, default=DEFAULT_BUILD, help="folder of the loader and the bundle")
    parser.add_argument("--config", type=Path, help="the machine's configuration (default: shoal.conf in the build folder)")
    try:
        return check(parser.parse_args(sys.argv[2:]))
    except PxeError as error:
        print(f"pxe: {error}", file=sys.stderr)
    except OSError as error:
        print(f"pxe: {error.filename}: {error.strerror}", file=sys.stderr)
    except KeyboardInterrupt:
        print()
    return 1
