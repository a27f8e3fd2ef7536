"""Every pair of 128 ranks of Debian's MPI libraries exchanges a message, on two nodes."""
import pytest
from access_clients import TOP, Visitor, ok, run, shell
from clusters import booted
from images import add_image
from limits import HANG_S
from mpi_images import PACKAGES, image_of

RANKS = 128
PATIENT = [(0, "election_ms = 5000"), (0, "lease_ms = 30000")]


@pytest.mark.parametrize("library", PACKAGES)
def test_an_account_completes_alltoall(library, tmp_path):
    ok(run("gcc", "-O2", TOP / "tests/system/mpi/mpi_world.c", "-o", tmp_path / "world"))
    with booted("test_alltoall", 2, mem=3072, direct=True, conf=PATIENT) as cluster:
        alice = Visitor(cluster, tmp_path)
        ok(cluster.ssh(1, "access add-key alice --role account", alice.public))
        ok(alice.copy(tmp_path / "world", "world"))
        add_image(cluster, library, image_of(library))
        shell(cluster, f"image default --all {library}")
        job = int(ok(alice(f"sbatch --parsable -N 2 -o out --wrap 'srun -O -n {RANKS} ./world alltoall'")))
        cluster.wait_until(lambda: not shell(cluster, f"sleep 5; squeue -hj {job}"), "the job to end", 4 * HANG_S)
        expected = f"COMPLETED\n{RANKS} ranks, {RANKS // 2} here, sum {sum(range(RANKS))}\n"
        assert ok(alice(f"sacct -nXP -j {job} -o State; cat out")) == expected
