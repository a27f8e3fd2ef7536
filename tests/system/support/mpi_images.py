"""Images with Debian's Open MPI and MPICH."""
from images import SHELL, debian_image

PACKAGES = {"openmpi": ("openmpi-bin", "netpipe-openmpi"), "mpich": ("mpich",)}


def link_mpirun(root):
    (root / "usr/bin/mpirun").symlink_to(next(root.glob("usr/bin/mpirun.*")).name)


def link_alternatives(root):
    link_mpirun(root)
    for library in root.glob("usr/lib/libpsm1/libpsm_infinipath.so.1.*"):
        (root / "usr/lib/libpsm_infinipath.so.1").symlink_to("/" / library.relative_to(root))


def image_of(library):
    return debian_image((*SHELL, *PACKAGES[library]), link_alternatives if library == "openmpi" else link_mpirun)
