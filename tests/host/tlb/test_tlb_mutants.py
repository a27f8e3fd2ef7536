"""Breaks each rule of invalidation in turn. test_invalidation.c must notice."""
import subprocess
from pathlib import Path

import pytest

HERE = Path(__file__).parent
TOP = HERE.parents[2]
MEMORY = TOP / "kernel/arch/x86_64/memory"
COMPILE = ["clang", "-w", f"-I{TOP}/abi/include", f"-I{TOP}/tests/host/include", f"-I{TOP}/kernel/include", f"-I{TOP}/kernel",
           f"-I{TOP}/lib/base/include", "-iquote", MEMORY, "-include", HERE / "model_tlb.h"]
MUTANTS = {
    "a flush keeps the stamp": ("flush", "tlb_outdate(as);\n    if", "if"),
    "unloading keeps the stamp": ("flush", "tlb_outdate(as);\n    unload", "unload"),
    "a waiting CPU never flushes": ("flush", "m->flush_owed = true;", ""),
    "a waiting CPU keeps a freed table": ("flush", "request.at_once || ", ""),
    "a kernel thread keeps its tables": ("flush", "unload_here(cpu->aspace);", ";"),
    "the claimant loses its mark": ("flush", "m->cpu.index != as->claimant", "true"),
    "a CPU that is asked loses its mark": ("flush", "else if (m->cpu.index", "if (m->cpu.index"),
    "stamps repeat": ("pcid", "++last_stamp", "as->stamp + 1"),
    "a reused slot is not emptied": ("pcid", "m->kernel_cr3 & ~CR3_KEEP", "m->kernel_cr3"),
    "a reused slot keeps its stamp": ("pcid", "m->slot_stamps[oldest] = as->stamp;", ""),
    "user mode's PCID is not emptied": ("pcid", "INVPCID_CONTEXT", "INVPCID_ADDRESS"),
    "nothing replaces INVPCID": ("pcid", "else\n        tlb_drop_all();", ""),
    "user mode keeps a page": ("pcid", "is_isolated() && at < bytes", "false"),
    "user mode keeps a freed table": ("pcid", "lost_table || ", ""),
    "user mode has the kernel's PCID": ("pcid", "PCID_USER_MODE | ", ""),
    "kernel pages count as global": ("pcid", "is_isolated() || ", ""),
    "the erratum is ignored": ("pcid", " || features.invlpg_misses_globals", ""),
    "a system call empties the TLB": ("pcid", "PCID_USER_MODE | CR3_KEEP", "PCID_USER_MODE"),
    "a flush gives up the slot": ("pcid", "= m->cpu.aspace->stamp", "= 0"),
}


def run(folder, files):
    subprocess.run([*COMPILE, "-fuse-ld=lld", *files, "-o", folder / "model"], check=True)
    return subprocess.run([folder / "model"], capture_output=True, text=True, timeout=240, check=False)


@pytest.fixture(scope="module")
def objects(tmp_path_factory):
    folder = tmp_path_factory.mktemp("tlb")
    subprocess.run([*COMPILE, "-O1", "-c", *HERE.glob("*.c"), MEMORY / "flush.c", MEMORY / "pcid.c",
                    TOP / "tests/host/lib/base_assert.c"], cwd=folder, check=True)
    files = list(folder.glob("*.o"))
    assert run(folder, files).returncode == 0
    return files


@pytest.mark.parametrize("name", MUTANTS)
def test_the_model_catches(objects, tmp_path, name):
    stem, right, wrong = MUTANTS[name]
    source = (MEMORY / f"{stem}.c").read_text()
    assert source.count(right) == 1
    (tmp_path / "mutant.c").write_text(source.replace(right, wrong))
    done = run(tmp_path, [tmp_path / "mutant.c", *(file for file in objects if file.stem != stem)])
    assert done.returncode == 1 and "test_invalidation.c:" in done.stderr, done.stderr
