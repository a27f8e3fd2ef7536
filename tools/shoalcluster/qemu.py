"""The QEMU command of a machine."""
import os
import uuid

from . import models
from .paths import ClusterError, build_folder

QEMU = os.environ.get("SHOAL_QEMU", "qemu-system-x86_64")
NODES_MAX = 99  # node N has the address 10.0.0.N, and the addresses for other machines begin at 100
DEBUG_EXIT = ["-device", "isa-debug-exit,iobase=0xf4,iosize=4"]
# One instruction is one nanosecond. Under -icount, QEMU 10 aborts when the x2APIC's timer is read.
COUNT_INSTRUCTIONS = ["-icount", "shift=0,sleep=off", "-global", "max-x86_64-cpu.x2apic=off"]
FIRMWARE = [("/usr/share/OVMF/OVMF_CODE.fd", "/usr/share/OVMF/OVMF_VARS.fd"),
            ("/usr/share/OVMF/OVMF_CODE_4M.fd", "/usr/share/OVMF/OVMF_VARS_4M.fd")]


def mac_of(node):
    return f"52:54:00:53:48:{node:02x}"


def address_of(node):
    return f"10.0.0.{node}"


def uuid_of(cluster_uuid, node):
    return str(uuid.uuid5(uuid.UUID(cluster_uuid), f"node {node}"))


def firmware():
    for code, variables in FIRMWARE:
        if os.path.exists(code) and os.path.exists(variables):
            return code, variables
    raise ClusterError("no UEFI firmware found: install the package ovmf, or boot with --boot pvh")


def firmware_arguments(own_variables=None):
    """own_variables: a file in which this machine's variables stay; otherwise it has new ones at each power-on."""
    code, variables = firmware()
    return ["-drive", f"if=pflash,format=raw,unit=0,readonly=on,file={code}",
            "-drive", f"if=pflash,format=raw,unit=1,file={own_variables}" if own_variables else
            f"if=pflash,format=raw,unit=1,snapshot=on,file={variables}"]


def door_arguments(spec):
    """How the machine gets at the kernel."""
    build = spec["build"]
    if spec["boot"] == "pvh":
        return ["-kernel", f"{build}/kernel.elf", "-initrd", f"{build}/shoal.img"]
    if spec["boot"] == "uefi":
        return firmware_arguments(spec.get("variables")) + [
            "-drive", f"if=none,id=boot,format=raw,readonly=on,file={spec.get('disk_image') or build + '/disk.img'}",
            "-device", "virtio-blk-pci,disable-legacy=on,drive=boot,serial=shoal-boot,bootindex=0"]
    return firmware_arguments(spec.get("variables"))


def socket_chardev(name, path):
    return ["-chardev", f"socket,id={name},path={path},server=off"]


def card_arguments(spec):
    """Its network card, at the runner's switch or at QEMU's multicast network."""
    if spec.get("port"):
        cable = f"stream,id=net,server=off,addr.type=unix,addr.path={spec['port']}"
    elif spec.get("group"):
        cable = f"socket,id=net,mcast={spec['group']},localaddr=127.0.0.1"
    else:
        return []
    return ["-netdev", cable, *models.nic_arguments(spec.get("nic", "virtio"), "net", mac_of(spec["node"]), spec["boot"] == "pxe")]


def disk_arguments(spec):
    """Its log disk, at the runner's disk process or a plain file."""
    if spec.get("disk"):
        medium = ["-blockdev", f"driver=nbd,node-name=log,cache.direct=on,discard=unmap,server.type=unix,server.path={spec['disk']}"]
    elif spec.get("disk_file"):
        medium = ["-drive", f"if=none,id=log,file={spec['disk_file']},format=raw,cache=writeback,discard=unmap"]
    else:
        return []
    return medium + models.disk_arguments(spec.get("disk_model", "virtio"), "log", "shoal-log")


def command(spec):
    """spec: node, folder, boot, build, mem, smp, cpu, accel, uuid, extra; port and disk (socket paths), or group and disk_file."""
    folder = spec["folder"]
    accel = "kvm" if spec["accel"] == "kvm" else tcg_for(int(spec["smp"].split(",")[0]))
    arguments = [QEMU, "-name", f"shoal-node{spec['node']}", "-machine", spec.get("machine") or "q35", "-cpu", spec["cpu"],
                 "-accel", accel, "-m", str(spec["mem"]), "-smp", str(spec["smp"]), "-nodefaults", "-no-user-config",
                 "-display", "none", "-uuid", spec["uuid"], *DEBUG_EXIT]
    extra = list(spec.get("extra") or [])
    if len(extra) > 1 and extra[1].startswith("intel-iommu"):  # it must exist before the devices that it translates
        arguments, extra = arguments + extra[:2], extra[2:]
    arguments += door_arguments(spec)
    for name in ("conf", "seed"):
        arguments += ["-fw_cfg", f"name=opt/shoal/{name},file={folder}/{name}"]
    arguments += ["-fw_cfg", f"name=opt/shoal/key,file={spec['key']}"] if spec.get("key") else []
    arguments += socket_chardev("console", f"{folder}/console.sock") + ["-serial", "chardev:console"]
    arguments += socket_chardev("agent", f"{folder}/agent.sock") + ["-serial", "chardev:agent"]
    arguments += socket_chardev("qmp", f"{folder}/qmp.sock") + ["-mon", "chardev=qmp,mode=control"]
    return arguments + card_arguments(spec) + disk_arguments(spec) + extra


def tcg_for(cpus: int) -> str:
    """With far more threads than the host has cores, those that spin on a lock keep its holder from running."""
    if cpus == 1:
        return "tcg"
    return "tcg,thread=multi" if cpus <= 8 * (os.cpu_count() or 1) else "tcg,thread=single"


def check_build(boot, build=None):
    """Says what is missing before any machine is started."""
    build = build or build_folder()
    needed = {"pvh": ["kernel.elf", "shoal.img"], "uefi": ["disk.img"], "pxe": ["BOOTX64.EFI", "shoal.img", "shoal.conf"]}
    if boot not in needed:
        raise ClusterError(f"--boot {boot}: expected uefi, pxe or pvh")
    missing = [name for name in needed[boot] if not os.path.exists(os.path.join(build, name))]
    if missing:
        raise ClusterError(f"{build} lacks {', '.join(missing)}: unpack the release again, or in a clone run `make build`")
    if boot != "pvh":
        firmware()
