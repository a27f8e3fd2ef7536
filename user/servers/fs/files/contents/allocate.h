/* fallocate; allocate.c has the rules. */
#pragma once

#include "files/opener.h"

#include <vfs/allocate.h>

/* Blocks. Takes one step, and advances a->offset. */
err_t opener_allocate(struct opener *o, struct vfs_allocation *a, struct origin origin);
