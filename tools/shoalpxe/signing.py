"""Signs the loader for Secure Boot, with the hashes of its bundle and configuration inside (boot/trust/pins.c)."""
import dataclasses
import hashlib
import shutil
import subprocess
import tempfile
from pathlib import Path

from . import PxeError

MARKER = b"SHOAL-PINS-V1\1\2\0"
BUNDLE_HEADER_BYTES = 128


@dataclasses.dataclass(frozen=True)
class Signer:
    key: Path
    certificate: Path

    def sign(self, loader: bytes, bundle: bytes, configuration: bytes) -> bytes:
        if not shutil.which("sbsign"):
            raise PxeError("sbsign is missing; install the package sbsigntool")
        if loader.count(MARKER) != 1:
            raise PxeError("this BOOTX64.EFI cannot verify a bundle; build it again")
        pins = b"\1" + hashlib.sha256(bundle[:BUNDLE_HEADER_BYTES]).digest() + hashlib.sha256(configuration).digest()
        start = loader.index(MARKER) + len(MARKER)
        with tempfile.TemporaryDirectory() as folder:
            pinned, signed = Path(folder, "pinned"), Path(folder, "signed")
            pinned.write_bytes(loader[:start] + pins + loader[start + len(pins):])
            done = subprocess.run(["sbsign", "--key", self.key, "--cert", self.certificate, "--output", signed, pinned],
                                  capture_output=True, text=True, check=False)
            if done.returncode:
                raise PxeError(f"sbsign failed: {done.stderr.strip()}")
            return signed.read_bytes()
