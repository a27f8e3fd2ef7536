"""Disks that a node has beside the runner's own."""
import pathlib


def attach(folder: pathlib.Path, name: str, size: int | None = None) -> list[str]:
    """QEMU's arguments for the image folder/name, whose serial number is its name. With a size, it is created blank."""
    if size is not None:
        with open(folder / name, "wb") as image:
            image.truncate(size)
    return ["-drive", f"if=none,id={name},format=raw,cache=unsafe,file={folder / name}",
            "-device", f"virtio-blk-pci,drive={name},serial={name}"]
