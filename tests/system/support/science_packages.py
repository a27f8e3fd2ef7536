"""The scientific packages whose own tests run on Shoal. docs/reference/conformance.md describes the choice."""
from typing import NamedTuple


class Package(NamedTuple):
    name: str  # of the source package
    needs: str  # the binary packages that its tests need
    reads: str = ""  # patterns for the parts of the source tree that they read, besides debian/tests
    varies: str = ""  # a regular expression for the parts of their output that vary on Linux too


PYTEST_TIME = r"=+ | in [\d.]+s.*"
LISTING = r"(?m:^total \d+$)|(?<= 1 )\d+ \d+|\w{3} +\d+ \d\d:\d\d"  # the blocks, owners and times of `ls -ln`
OUTPUT_SIZE = r"(?m:\d+(?= \w{3} +\d+ \d\d:\d\d output$))"  # in that listing, of a file that holds times of any length
MKTEMP = r"tmp\.\w{10}"

CHEMISTRY = [
    Package("c2x", "c2x pdb2pqr-doc"),
    Package("gemmi", "gemmi python3-gemmi python3-numpy python3-pytest", "tests examples", PYTEST_TIME),
    Package("pdb-tools", "pdb-tools python3-pytest", "tests", PYTEST_TIME),
    Package("tm-align", "tm-align"),
    Package("voronota", "voronota perl")]

PHYSICS = [
    Package("calculix-ccx", "calculix-ccx dpkg-dev", varies=r"Time: .*"),
    Package("cassbeam", "cassbeam", varies=r"0x\w+"),
    Package("cfitsio", "libcfitsio-dev build-essential pkg-config", "testprog.c"),
    Package("evolver", "evolver evolver-doc evolver-nox evolver-ogl"),
    Package("gerris", "gerris libgfs-dev build-essential mpi-default-bin mpi-default-dev pkg-config", varies=LISTING)]

BIOLOGY = [
    Package("bowtie2", "bowtie2 bowtie2-examples"),
    Package("minimap2", "minimap2 python3-mappy python3-all", varies=r"::[\d.*]+]|Real time: .*"),
    Package("ncbi-blast+", "ncbi-blast+", varies=r"current time: .*|\S+ seconds"),
    Package("raxml", "raxml", varies=r"Time \S+|execution time: .*"),
    Package("vcftools", "vcftools tabix libtest-most-perl")]

STATISTICS = [
    Package("liblinear", "liblinear-tools python3-liblinear python3-all", "heart_scale"),
    Package("r-cran-amelia", "r-cran-amelia", varies=r"(?m)^[ \d]+\n"),  # iterations from a random start
    Package("r-cran-cmprsk", "r-cran-cmprsk"),
    Package("r-cran-leaps", "r-cran-leaps"),
    Package("r-cran-statmod", "r-cran-statmod", "tests")]

NUMERICS = [
    Package("fftw3", "libfftw3-bin libfftw3-dev build-essential"),
    Package("glpk", "glpk-utils", "examples/murtagh.mps", r"Time used: .*"),
    Package("metis", "metis libmetis-dev build-essential", "graphs", r" *\S+ sec\b"),
    Package("qhull", "qhull-bin libqhull-dev build-essential cmake pkg-config", varies=MKTEMP),
    Package("tetgen", "tetgen libtet1.5-dev build-essential", varies=f"seconds: .*|{OUTPUT_SIZE}|{LISTING}|{MKTEMP}")]
