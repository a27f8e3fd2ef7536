/* Flags for memory that is charged by use. They extend the flags of abi/types.h. */
#pragma once

#include <abi/types.h>

/* Argument c of create(OBJECT_BUDGET). */
enum budget_flags {
    BUDGET_BY_USE = 1,    /* the limit is a cap, not a reservation; Memory is charged per touched page */
    BUDGET_PROGRAMS = 2,  /* inherited: may not use the node's reserve, and may be killed to free memory */
    BUDGET_CONTAINED = 4, /* all its processes are killed when a lock granted to one of them is lost */
    BUDGET_LEASED = 8     /* all its processes are frozen while the node's lease is uncertain */
};

enum { MEMORY_SHARED = 0x100 /* PROCESS_CLONE does not copy it, and it outlives a BUDGET_BY_USE Budget */ };

/* vm_protect may grant whatever the Memory handle allowed, and the first access may be none. Unmapping frees the pages
 * of a private Memory that has no handle. */
enum { VM_CHANGEABLE = 0x100 };

enum pages_action { PAGES_COMMIT = 1, PAGES_DISCARD = 2, PAGES_CHECK = 3 /* only that the range is mapped */ };

#define HANDLES_BY_USE_MAX 20480u /* replaces HANDLES_MAX on a BUDGET_BY_USE Budget */
