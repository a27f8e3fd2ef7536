"""NetPIPE on MPICH between two nodes, over TCP. It is timed, because instructions cannot be counted across machines."""
import re
import statistics
import tempfile
from pathlib import Path

from images import SHELL, add_image, debian_image

from . import image_guest, linux_cluster, linux_image
from .fleet import MACHINE, Fleet, run

NODES = (1, 2)
PACKAGES = (*SHELL, "netpipe-mpich2")
NETPIPE = "NPmpich2 -p 0 -l 1 -u 16 -n 100 -o /tmp/out"
# Commands arrive on the second serial port. Port 7000 stands in for the rsh server that mpiexec needs.
LINUX_SCRIPT = r"""ip addr add "10.77.0.$NODE/24" dev eth0; ip link set eth0 up; hostname "node$NODE"
while ip link show eth0 | grep -q NO-CARRIER; do sleep 1; done
printf '127.0.0.1 localhost\n10.77.0.1 node1\n10.77.0.2 node2\n' >etc/hosts; cp /bin/busybox shoal/bin
printf '#!/bin/sh\nhost=$1; shift; echo "$@" | /shoal/bin/busybox nc 10.77.0.${host#node} 7000\n' >shoal/bin/rsh
chmod +x shoal/bin/rsh; nc -ll -p 7000 -e chroot . /bin/sh &
exec <>/dev/ttyS1 >&0 2>&1; stty raw -echo; echo "@@END 0"
while read -r line; do eval "$line" </dev/null; printf '\n@@END %s\n' $?; done
"""


def latency_ns(text: str) -> float:
    """The median over the message sizes."""
    times = [float(time) for time in re.findall(r"Mbps in +([\d.]+) usec", text)]
    if len(times) < 5:
        raise RuntimeError(f"NetPIPE failed: {text[-1000:]}")
    return 1000 * statistics.median(times)


def on_shoal() -> float:
    with Fleet("mpi", boot="pvh", nodes=len(NODES), direct=True, **MACHINE) as cluster:
        for node in NODES:
            cluster.wait_shell(node)
        cluster.wait_quorum(NODES)
        add_image(cluster, "mpich", debian_image(PACKAGES))
        return latency_ns(run(cluster, 1, f"run --mpi -n 2 --cpu 1 --image mpich {NETPIPE}"))


def on_linux() -> float:
    """Does not wait for MPI_Finalize, which often hangs over TCP."""
    with tempfile.TemporaryDirectory(prefix="shoal-mpi-") as work:
        archive = image_guest.linux_archive(Path(work), debian_image(PACKAGES), [], LINUX_SCRIPT)
        with linux_cluster.running((linux_image.kernel(), archive), nodes=NODES) as cluster:
            start = (f"chroot . {image_guest.ENVIRONMENT} UCX_TLS=tcp,self UCX_NET_DEVICES=eth0 mpiexec.hydra -launcher rsh "
                     f"-launcher-exec /shoal/bin/rsh -hosts node1,node2 -n 2 {NETPIPE}")
            return latency_ns(cluster.run(1, f"({start}; echo ended) >/log 2>&1 & "
                                             "until grep -q -e ended -e ' 16 bytes.*usec' /log; do sleep 2; done; cat /log"))
