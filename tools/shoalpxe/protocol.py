"""The server's side of the enrolment exchange. boot/enrolment/enrol_wire.h describes it."""
import dataclasses
import enum
import hashlib
import hmac
import struct
import uuid

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from .devices import Device, Use

MAGIC = b"SHE1"
REQUEST = struct.Struct("4s?x6s16s32s16s")
OFFERS_INVENTORY_AT = 5  # the byte that REQUEST skips
SEND_INVENTORY = "inventory"
INVENTORY_MAGIC = b"SHI1"
INVENTORY = struct.Struct("<4s32sI")
DEVICE = struct.Struct("<HH3sB")
DEVICES_MAX = 64
ACKNOWLEDGEMENT = b"1"
PROOF_BYTES = 16
SETTINGS_MAX = 1024
BOARD_DEFAULT_UUID = uuid.UUID("03000200-0400-0500-0006-000700080009")


class Verdict(enum.IntEnum):
    WAIT = 1
    BOOT = 2
    BOOT_WITH_KEY = 3
    REJECTED = 4


@dataclasses.dataclass(frozen=True)
class Answer:
    verdict: Verdict
    settings: str = ""
    cluster_key: bytes = bytes(32)


class Request:
    """Raises ValueError for anything but a request."""

    def __init__(self, data: bytes) -> None:
        if len(data) != REQUEST.size or not data.startswith(MAGIC):
            raise ValueError("not an enrolment request")
        _, has_key, mac, system, public_key, _ = REQUEST.unpack(data)
        self.data = data
        self.has_key: bool = has_key
        self.offers_inventory = bool(data[OFFERS_INVENTORY_AT])
        self.mac: str = mac.hex(":")
        self.public_key = X25519PublicKey.from_public_bytes(public_key)
        self.sha256 = hashlib.sha256(data).digest()
        self.code = self.sha256[:8].hex("-", 2)
        # The kernel identifies a machine by the same rule.
        placeholder = len(set(system)) == 1 or system == BOARD_DEFAULT_UUID.bytes
        self.machine_id = self.mac if placeholder else str(uuid.UUID(bytes=system))

    def proves(self, cluster_key: bytes) -> bool:
        proof = HKDF(hashes.SHA256(), PROOF_BYTES, b"shoal enrol proof 1", self.data[:-PROOF_BYTES]).derive(cluster_key)
        return self.has_key and hmac.compare_digest(proof, self.data[-PROOF_BYTES:])


def read_inventory(data: bytes) -> tuple[bytes, list[Device]]:
    """The SHA-256 of the machine's request, and its devices. Raises ValueError for a malformed message."""
    if len(data) < INVENTORY.size:
        raise ValueError("truncated inventory")
    _, request_sha256, count = INVENTORY.unpack_from(data)
    if count > DEVICES_MAX or len(data) != INVENTORY.size + count * DEVICE.size:
        raise ValueError("wrong number of devices")
    return request_sha256, [Device(f"{vendor:04x}:{device:04x}", code.hex(), Use(use))
                            for vendor, device, code, use in DEVICE.iter_unpack(data[INVENTORY.size:])]


def public_bytes(key: X25519PrivateKey) -> bytes:
    return key.public_key().public_bytes(serialization.Encoding.Raw, serialization.PublicFormat.Raw)


def encrypt_reply(request: Request, answer: Answer, identity: X25519PrivateKey) -> bytes:
    assert len(answer.settings) <= SETTINGS_MAX
    assert answer.verdict == Verdict.BOOT_WITH_KEY or not any(answer.cluster_key)
    ephemeral = X25519PrivateKey.generate()
    shared = ephemeral.exchange(request.public_key) + identity.exchange(request.public_key)
    key = HKDF(hashes.SHA256(), 32, b"shoal enrol reply 1", public_bytes(ephemeral)).derive(shared)
    plain = bytes([answer.verdict]) + answer.cluster_key + answer.settings.encode()
    return public_bytes(ephemeral) + ChaCha20Poly1305(key).encrypt(bytes(12), plain, request.data)
