"""The programs that each subject runs, with their arguments. docs/reference/conformance.md describes the choice."""
from typing import NamedTuple


class Case(NamedTuple):
    suite: str
    name: str
    script: str  # for bash, in an empty folder. `ranks N COMMAND` runs an MPI program; `become_ranks` replaces the shell.
    programs: tuple[str, ...]
    slowness: int = 1  # multiplies the time after which it counts as hung


def romio(ranks: int, names: str, arguments: str = "-fname file") -> list[Case]:
    return [Case("romio", name, f"ranks {ranks} {name} {arguments}", (name,)) for name in names.split()]


def hdf5(names: str, ranks: int = 2) -> list[Case]:
    return [Case("hdf5", name, f"ranks {ranks} {name}", (name,)) for name in names.split()]


def swmr(name: str, setup: list[str], writer: str, reader: str) -> Case:
    script = "; ".join([*setup, "rm -f SWMR_WRITER_MESSAGE", f"ranks 2 swmr.sh '{writer}' '{reader}'"])
    return Case("swmr", name, script, tuple(command.split()[0] for command in (*setup, writer, reader)))


def pnetcdf(names: str) -> list[Case]:
    return [Case("pnetcdf", name, f"ranks 2 {name} file.nc", (name,)) for name in names.split()]


GENERATE = "swmr_generator -q -i ea -r 1"
FILL = "swmr_writer -q -f 500 -r 2 2000"
FIRST = [
    *romio(4, "atomicity coll_test excl file_info noncontig_coll2 misc ordered_fp split_coll"),
    # The ranks' blocks are in any order.
    Case("romio", "shared_fp", "ranks 4 shared_fp -fname file; od -An -v -w4 -tx4 file | LC_ALL=C sort -o file", ("shared_fp",)),
    *romio(2, "i_noncontig noncontig noncontig_coll"),
    *romio(4, "aggregation1", "-h -f file"),
    *romio(4, "aggregation2 hindexed darray_read", "file"),
    *romio(2, "types_with_zeros", "file"),

    *hdf5("t_mpi t_init_term"),
    *hdf5("t_pread", 3),
    Case("hdf5", "t_prestart", "ranks 2 t_pshutdown; ranks 2 t_prestart", ("t_pshutdown", "t_prestart")),
    Case("hdf5", "t_pflush", "ranks 2 t_pflush1 &>/dev/null || true; ranks 2 t_pflush2", ("t_pflush1", "t_pflush2")),

    swmr("start_write", [], "swmr_start_write -q -i ea -f 100 -r 2 2000", "swmr_reader -q -r 3 5"),
    swmr("append", [f"{GENERATE} -s"], "swmr_writer -q -o -f 100 -r 2 2000", "swmr_reader -q -r 3 5"),
    swmr("remove", [GENERATE, FILL], "swmr_remove_writer -q -o -f 100 -r 2 1000", "swmr_remove_reader -q -r 3 3"),
    swmr("add_remove", [GENERATE, FILL], "swmr_addrem_writer -q -f 100 -r 2 2000", "swmr_remove_reader -q -r 3 5"),
    swmr("sparse", [GENERATE], "swmr_sparse_writer -q -f 50 200", "swmr_sparse_reader -q 200"),

    *pnetcdf("tst_def_var_fill varn_int flexible_bput i_varn_indef i_varn_int64 interleaved large_num_reqs"),
    Case("pnetcdf", "pres_temp_4D", "ranks 2 pres_temp_4D_wr file.nc; ranks 2 pres_temp_4D_rd file.nc",
         ("pres_temp_4D_wr", "pres_temp_4D_rd"))]

SECOND = [
    Case("hdf5", "testphdf5", "ranks 2 testphdf5", ("testphdf5",), slowness=6),
    # Check 6 has 100,000 entries at every size, and no option leaves it out.
    Case("hdf5", "t_cache", "exec 3< <(become_ranks 3 t_cache 2>&1); sed '/#5 -- distributed/q; $q1' <&3; kill $!; cat <&3 >rest",
         ("t_cache",)),
    *hdf5("t_filters_parallel"),
    *pnetcdf("alignment_test buftype_free collective_error flexible flexible2 flexible_varm ivarn mix_collectives modes "
             "ncmpi_vars_null_stride noclobber nonblocking put_all_kinds test_vard test_vard_multiple test_vard_rec "
             "varn_contig bput_varn column_wise mcoll_perf")]

CASES = {"parallel-io": FIRST, "parallel-io-2": SECOND}
