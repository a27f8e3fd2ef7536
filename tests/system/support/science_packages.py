"""The scientific packages whose own tests run on Shoal. docs/reference/conformance.md describes the choice."""
from typing import NamedTuple


class Package(NamedTuple):
    name: str  # of the source package
    needs: str  # the binary packages that its tests need
    reads: str = ""  # patterns for the parts of the source tree that they read, besides debian/tests


CHEMISTRY = [
    Package("c2x", "c2x pdb2pqr-doc"),
    Package("gemmi", "gemmi python3-gemmi python3-numpy python3-pytest", "tests examples"),
    Package("pdb-tools", "pdb-tools python3-pytest", "tests"),
    Package("tm-align", "tm-align"),
    Package("voronota", "voronota perl")]

PHYSICS = [
    Package("calculix-ccx", "calculix-ccx dpkg-dev"),
    Package("cassbeam", "cassbeam"),
    Package("cfitsio", "libcfitsio-dev build-essential pkg-config", "testprog.c"),
    Package("evolver", "evolver evolver-doc evolver-nox evolver-ogl"),
    Package("gerris", "gerris libgfs-dev build-essential mpi-default-bin mpi-default-dev pkg-config")]

BIOLOGY = [
    Package("bowtie2", "bowtie2 bowtie2-examples"),
    Package("minimap2", "minimap2 python3-mappy python3-all"),
    Package("ncbi-blast+", "ncbi-blast+"),
    Package("raxml", "raxml"),
    Package("vcftools", "vcftools tabix libtest-most-perl")]

STATISTICS = [
    Package("liblinear", "liblinear-tools python3-liblinear python3-all", "heart_scale"),
    Package("r-cran-amelia", "r-cran-amelia"),
    Package("r-cran-cmprsk", "r-cran-cmprsk"),
    Package("r-cran-leaps", "r-cran-leaps"),
    Package("r-cran-statmod", "r-cran-statmod", "tests")]

NUMERICS = [
    Package("fftw3", "libfftw3-bin libfftw3-dev build-essential"),
    Package("glpk", "glpk-utils", "examples/murtagh.mps"),
    Package("metis", "metis libmetis-dev build-essential", "graphs"),
    Package("qhull", "qhull-bin libqhull-dev build-essential cmake pkg-config"),
    Package("tetgen", "tetgen libtet1.5-dev build-essential")]
