"""python3 -m shoalmachines PAGE: runs the matrix and replaces the table of results in the manual's page."""
import pathlib
import subprocess
import sys

from shoalcluster.paths import ClusterError

from . import emulator, matrix

BEGIN, END = "<!-- make test-machines: begin -->\n", "<!-- make test-machines: end -->\n"
HEADINGS = ["NIC", "Disk", "Interrupts", "VT-d", "Chipset", "CPUs", "Boot", "QEMU", "Result"]


def run(machine: matrix.Machine) -> list[str]:
    version, result = "-", "passed"
    try:
        version = emulator.version(emulator.program_for(machine))
        with emulator.running(machine) as cluster:
            matrix.check(cluster, machine)
    except (AssertionError, ClusterError, subprocess.CalledProcessError) as error:
        print(error, file=sys.stderr)
        result = "FAILED"
    print(f"{machine}: {result}", flush=True)
    return [machine.nic, machine.disk, machine.interrupts, "yes" if machine.iommu else "no", machine.chipset, str(machine.cpus),
            machine.boot, version, result]


def main() -> int:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    rows = [run(machine) for machine in matrix.MATRIX]
    table = "".join(f"| {' | '.join(row)} |\n" for row in [HEADINGS, ["---"] * len(HEADINGS), *rows])
    page = pathlib.Path(sys.argv[1])
    text = page.read_text()
    page.write_text(text[:text.index(BEGIN)] + BEGIN + table + text[text.index(END):])
    return 0 if all(row[-1] == "passed" for row in rows) else 1


if __name__ == "__main__":
    sys.exit(main())
