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

enum {
    MEMORY_SHARED = 0x100, /* PROCESS_CLONE does not copy it, and it outlives a BUDGET_BY_USE Budget */
    /* With MEMORY_SHARED, on a BUDGET_BY_USE Budget: it can be resized, and it records stores through mappings. A
     * mapping may reach beyond its end. Touching a page there, or one that cannot be charged, is a FAULT_BUS. */
    MEMORY_FILE = 0x200
};
#define MEMORY_BYTES_MAX (16ull << 30)
/* The result of MEMORY_TAKE_DIRTY. */
#define DIRTY_OFFSET(run) (((run) >> 32) * PAGE_BYTES)
#define DIRTY_BYTES(run)  (((run) & UINT32_MAX) * PAGE_BYTES)

/* vm_protect may grant whatever the Memory handle allowed, and the first access may be none. Unmapping frees the pages
 * of a private Memory that has no handle. */
enum { VM_CHANGEABLE = 0x100 };

enum {
    VM_PRIVATE = 0x200,   /* a store copies the page first, so the Memory need only be readable; no Memory: zeros */
    VM_REPLACE = 0x400,   /* at this address exactly; unmaps what is there in the same step */
    VM_WRITE_EXEC = 0x800 /* permits VM_WRITE with VM_EXEC, also in vm_protect; E_NO_RIGHT outside BUDGET_PROGRAMS */
};

/* The last argument of PROCESS_REMAP, unless it is an address. */
enum { REMAP_IN_PLACE = 0, REMAP_ANYWHERE = 1 };

struct region_info {
    uint64_t start, end;
    uint64_t memory; /* its serial; 0: none */
    uint64_t offset; /* of `start` in the Memory */
    uint32_t flags;  /* VM_READ, VM_WRITE, VM_EXEC, VM_PRIVATE */
    uint32_t memory_flags;
};

enum pages_action {
    PAGES_COMMIT = 1,
    PAGES_DISCARD = 2,
    PAGES_CHECK = 3,    /* only that the range is mapped */
    PAGES_READABLE = 4, /* also its permissions: E_NO_RIGHT */
    PAGES_WRITABLE = 5,
    PAGES_SMALL = 6, /* the range gets no new huge pages; a checkpoint does not keep this */
    PAGES_HUGE = 7,  /* undoes that */
    PAGES_POLICY = 8 /* the fourth argument becomes the range's page policy (abi/page_policy.h) */
};

#define HANDLES_BY_USE_MAX 20480u /* replaces HANDLES_MAX on a BUDGET_BY_USE Budget */
