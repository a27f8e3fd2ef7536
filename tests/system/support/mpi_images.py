"""Images with Debian's Open MPI and MPICH."""
import shutil

from images import SHELL, debian_image

PACKAGES = {"openmpi": ("openmpi-bin", "netpipe-openmpi"), "mpich": ("mpich",)}


def link_mpirun(root):
    (root / "usr/bin/mpirun").symlink_to(next(root.glob("usr/bin/mpirun.*")).name)


def link_alternatives(root):
    link_mpirun(root)
    for library in root.glob("usr/lib/libpsm1/libpsm_infinipath.so.1.*"):
        (root / "usr/lib/libpsm_infinipath.so.1").symlink_to("/" / library.relative_to(root))


def finish_debian_13(root):
    """Leaves out Perl and the compiler for AMD's GPUs. MPI loads neither, and they are two thirds of the image."""
    link_mpirun(root)
    for name in ("libLLVM", "libamd_comgr", "libamdhip64", "libz3", "libperl"):
        for library in root.glob(f"usr/lib/x86_64-linux-gnu/{name}*"):
            library.unlink()
    for folder in [*root.glob("usr/lib/x86_64-linux-gnu/perl*"), *root.glob("usr/share/perl*")]:
        shutil.rmtree(folder)


def debian_13_image_of(library):
    return debian_image((*SHELL, PACKAGES[library][0]), finish_debian_13, release="trixie")


def image_of(library):
    return debian_image((*SHELL, *PACKAGES[library]), link_alternatives if library == "openmpi" else link_mpirun)
