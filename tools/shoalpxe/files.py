"""The folder of served files. It follows the build and the configuration, and never holds a secret."""
import dataclasses
import struct
import sys
from collections.abc import Callable
from pathlib import Path

from . import PxeError, config
from .drivers import Driver, of_image
from .protocol import SETTINGS_MAX
from .signing import Signer
from .state import write_atomically

LOADER, BUNDLE, CONFIG, BIOS_NOTICE = NAMES = ("BOOTX64.EFI", "shoal.img", "shoal.conf", "bios-notice.0")
CONFIG_BYTES_MAX = 16383  # of base/config.h, without the terminator
LOADER_LINES_MAX = SETTINGS_MAX + 32  # the loader appends the machine's own settings and `nic`


def read_loader(path: Path) -> bytes:
    """Checks that it is a PE file that holds all of its sections."""
    data = path.read_bytes()
    try:
        header, = struct.unpack_from("<I", data, 0x3c)
        signature, sections, optional_bytes = struct.unpack_from("<4s2xH12xH2x", data, header)
        table = header + 24 + optional_bytes
        end = max(sum(struct.unpack_from("<16xII", data, table + 40 * n)) for n in range(sections))
        if signature == b"PE\0\0" and end <= len(data):
            return data
    except (struct.error, ValueError):
        pass
    raise PxeError(f"{path}: truncated, or not a UEFI program")


def check_size(path: Path, served: bytes) -> None:
    """The server and the loader add lines, so a file with a long list of `peers` can pass its own check and not boot."""
    size = f"{path} has {len(served)} bytes with the server's lines, and a machine accepts {CONFIG_BYTES_MAX}"
    if len(served) > CONFIG_BYTES_MAX:
        raise PxeError(size)
    if len(served) + LOADER_LINES_MAX > CONFIG_BYTES_MAX:
        print(f"warning: {size}; a machine whose own settings do not fit in the rest will not boot", file=sys.stderr)


@dataclasses.dataclass
class BootFiles:
    folder: Path
    build: Path
    config_path: Path
    signer: Signer | None
    added: config.Settings = dataclasses.field(default_factory=dict)     # the server's own lines
    settings: config.Settings = dataclasses.field(default_factory=dict)  # the operator's, as last served
    stamps: list[int] = dataclasses.field(default_factory=list)
    admin_keys: list[str] = dataclasses.field(default_factory=list)      # beside those of `ssh_key`
    drivers: list[Driver] = dataclasses.field(default_factory=list)      # of the image, as last served
    check: Callable[[config.Settings], None] = lambda settings: None     # raises for settings that must not be served

    def refresh(self) -> bool:
        """Returns whether anything changed. Invalid input raises once, and the last good files stay."""
        sources = (self.config_path, self.build / LOADER, self.build / BUNDLE)
        stamps = [path.stat().st_ctime_ns if path.exists() else 0 for path in sources]
        if stamps == self.stamps:
            return False
        self.stamps = stamps
        settings = config.read(self.build, self.config_path)
        self.check(settings)
        keys = ", ".join(filter(None, [settings.get("ssh_key"), *self.admin_keys]))
        text = config.render(settings | self.added | ({"ssh_key": keys} if keys else {})).encode(errors="surrogateescape")
        check_size(self.config_path, text)
        files = {LOADER: read_loader(self.build / LOADER), BUNDLE: config.read_image(self.build, self.build / BUNDLE),
                 BIOS_NOTICE: (self.build / BIOS_NOTICE).read_bytes(), CONFIG: text}
        drivers = of_image(files[BUNDLE])
        if self.signer:
            files[LOADER] = self.signer.sign(files[LOADER], files[BUNDLE], files[CONFIG])
        for name, data in files.items():
            write_atomically(self.folder / name, data, 0o644)
        self.settings, self.drivers = settings, drivers
        return True
