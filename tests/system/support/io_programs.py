"""Compiles the test programs in Debian's source packages of MPICH, HDF5 and PnetCDF against Debian's binary libraries."""
import concurrent.futures
import os
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterable
from pathlib import Path

import downloads
from shoalcluster.paths import TOP

RECIPE = 2  # raise it when a change here makes cached programs wrong
# They are unpacked and not installed, so that only these subjects pay for them.
PACKAGES = ("libhdf5-mpich-dev", "libhdf5-mpich-103-1", "libsz2", "libaec0", "libaec-dev", "libpnetcdf-dev", "libpnetcdf0d",
            "libopenmpi-dev")
UNPACKED = Path(TOP, "build/third_party/parallel-io/root")
LIBRARIES = UNPACKED / "usr/lib/x86_64-linux-gnu"
MPICH = ["-I/usr/include/x86_64-linux-gnu/mpich", "-lmpich"]
OPEN_MPI = [f"-I{LIBRARIES}/openmpi/include", "-l:libmpi.so.40"]
SLEEP_SOURCE, SLEEP_LIBRARY = Path(__file__).with_name("sleep_when_idle.c"), "sleep_when_idle.so"
PRELOADS = {SLEEP_LIBRARY: SLEEP_SOURCE, "hold_swmr_close.so": Path(__file__).with_name("hold_swmr_close.c")}
HDF5_PARTS = {"testphdf5": ("t_dset", "t_file", "t_file_image", "t_mdset", "t_ph5basic", "t_coll_chunk", "t_span_tree",
                            "t_chunk_alloc", "t_filter_read", "t_prop", "t_coll_md_read")}
# t_cache uses the library's own structures, which depend on NDEBUG. H5_HAVE_MPE selects its smallest size, 1,000 entries.
HDF5_MACROS = {"t_cache": ("-DNDEBUG", "-DH5_HAVE_MPE")}

Arguments = list[str | Path]


def gcc(*arguments: str | Path, folder: Path) -> None:
    """The programs are older than C23."""
    paths = [f"-I{UNPACKED}/usr/include", f"-L{LIBRARIES}", f"-Wl,-rpath-link,{LIBRARIES}"]
    subprocess.run(["gcc", "-std=gnu17", "-fpermissive", "-w", "-s", "-D_GNU_SOURCE", *paths, *arguments], cwd=folder, check=True)


def romio(name: str, source: Path, work: Path) -> Arguments:
    file = source / f"src/mpi/romio/test/{name}.c"
    if not file.exists():
        template, file = file.with_suffix(".c.in"), work / file.name
        file.write_text(template.read_text().replace("@LL@", "lld"))
    return [file, *MPICH]


def hdf5_flags(source: Path, work: Path) -> Arguments:
    headers = (work, source / "src", source / "test", UNPACKED / "usr/include/hdf5/mpich")
    return [*(f"-I{folder}" for folder in headers), "-lhdf5_mpich", *MPICH, "-lm"]


def prepare_hdf5(source: Path, work: Path) -> None:
    shutil.copy(source / "test/H5srcdir_str.h.in", work / "H5srcdir_str.h")
    (work / "mpe.h").touch()  # H5_HAVE_MPE includes it, and the tests use nothing of it
    shared = [source / f"test/{name}.c" for name in ("h5test", "testframe", "swmr_common", "cache_common", "genall5")]
    gcc("-c", *shared, *hdf5_flags(source, work), folder=work)
    subprocess.run(["ar", "rc", "shared.a", *work.glob("*.o")], cwd=work, check=True)


def hdf5(name: str, source: Path, work: Path) -> Arguments:
    files = (next(source.glob(f"test*/{part}.c")) for part in (name, *HDF5_PARTS.get(name, ())))
    return [*files, *HDF5_MACROS.get(name, ()), "shared.a", *hdf5_flags(source, work)]


def pnetcdf(name: str, source: Path, work: Path) -> Arguments:
    common = source / "test/common"
    file = next(file for folder in ("testcases", "nonblocking", "C") for file in source.glob(f"test/{folder}/{name}.*")
                if file.suffix in (".c", ".m4"))
    if file.suffix == ".m4":
        template, file = file, work / f"{name}.c"
        file.write_bytes(subprocess.check_output(["m4", "-DPNETCDF", "-I", source / "m4", template]))
    return [file, common / "testutils.c", f"-I{common}", "-DHAVE_STRDUP", "-DHAVE_STRCASECMP",
            "-include", source / "src/include/nctypes.h", "-lpnetcdf", *OPEN_MPI, "-lm"]


ARGUMENTS: dict[str, Callable[[str, Path, Path], Arguments]] = {"mpich": romio, "hdf5": hdf5, "pnetcdf": pnetcdf}


def compiled(subject: str, package: str, programs: Iterable[str]) -> Path:
    """A folder with these programs of a source package, and the PRELOADS."""
    downloads.fetch("parallel-io", "bookworm", *PACKAGES)
    names, source = sorted(set(programs)), downloads.debian_source(package)

    def build(folder: Path) -> None:
        folder.mkdir()
        for library, file in PRELOADS.items():
            gcc("-shared", "-fPIC", file, "-o", library, folder=folder)
        with tempfile.TemporaryDirectory() as temporary, concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
            work = Path(temporary)
            if package == "hdf5":
                prepare_hdf5(source, work)
            list(pool.map(lambda name: gcc(*ARGUMENTS[package](name, source, work), "-o", folder / name, folder=work), names))
    key = repr((RECIPE, source.with_name("version").read_text(), names, [file.read_text() for file in PRELOADS.values()]))
    return downloads.cached(f"{subject}-{package}", key, build)
