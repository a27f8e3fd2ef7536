"""Decrypts a partition of a disk image. It follows docs/reference/formats.md, and shares no code with the product.

    python3 decrypt_partition.py IMAGE log|data CLUSTER KEY_IN_HEX >contents
"""
import hashlib
import pathlib
import struct
import sys
import uuid

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

TYPES = {"log": uuid.UUID("53484f41-4c4c-4f47-9c3e-6b1d5a7f2e03"), "data": uuid.UUID("53484f41-4c44-4154-9c3e-6b1d5a7f2e04")}
MIB, UNIT = 1 << 20, 4096


def hkdf(salt, secret, info):
    return HKDF(SHA256(), 32, salt, info).derive(secret)


def partition_of(image, role):
    for kind, _, first, last, _ in struct.iter_unpack("<16s16sQQ80s", image[1024:1024 + 16384]):
        if kind == TYPES[role].bytes_le:
            return image[first * 512:(last + 1) * 512]
    raise LookupError(f"the image has no encrypted {role} partition")


def key_of(partition, cluster, cluster_key):
    """None: no slot of either copy opens."""
    disk_key = hkdf(b"", hkdf(cluster.encode(), cluster_key, b"shoal keeper"), b"shoal disk key")
    copies = [partition[at:at + UNIT] for at in (0, MIB // 2)]
    valid = [copy for copy in copies if copy.startswith(b"SHOALKEY") and hashlib.sha256(copy[:4064]).digest() == copy[4064:]]
    for header in sorted(valid, key=lambda copy: struct.unpack_from("<Q", copy, 16), reverse=True):
        for _, salt, sealed in struct.iter_unpack("<Q32s80s", header[24:984]):
            try:
                return ChaCha20Poly1305(hkdf(salt, disk_key, b"shoal slot")).decrypt(bytes(12), sealed, b"")
            except InvalidTag:
                continue
    return None


def decrypt_unit(key, number, unit):
    if unit == bytes(UNIT):
        return unit
    text = Cipher(algorithms.AES(key), modes.XTS(number.to_bytes(16, "little"))).decryptor().update(unit)
    return b"".join(text[at:at + 512] if any(unit[at:at + 512]) else bytes(512) for at in range(0, UNIT, 512))


def decrypt(image, role, cluster, cluster_key):
    partition = partition_of(image, role)
    key = key_of(partition, cluster, cluster_key)
    if key is None:
        raise LookupError("the key does not open the partition")
    return b"".join(decrypt_unit(key, (at - MIB) // UNIT, partition[at:at + UNIT]) for at in range(MIB, len(partition), UNIT))


if __name__ == "__main__":
    sys.stdout.buffer.write(decrypt(pathlib.Path(sys.argv[1]).read_bytes(), sys.argv[2], sys.argv[3], bytes.fromhex(sys.argv[4])))
