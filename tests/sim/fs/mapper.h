/* A program's shared mapping of a whole file, as libc and the kernel give it. Those that return an err_t block. */
#pragma once

#include "sim.h"

struct mapper {
    struct opener *opener; /* stays open until the mapping ends, as in libc */
    struct origin origin;
    struct host_pages *pages;
};

extern uint64_t pinnable_bytes; /* host_pages_bytes_max. Pinning never fails here */

/* It is writable if the opener is. E_BUSY: another node has such a mapping. */
err_t map_file(struct opener *o, struct origin origin, struct mapper *m);
/* After its server has ended, as in server/paging/shared_pages.c. E_BUSY: the new server has mapped the file anew. */
bool map_can_resume(const struct mapper *old);
err_t map_resume(const struct mapper *old, struct opener *o, uint64_t bytes, struct mapper *m);
/* An error is a SIGBUS, and the pages before it were accessed. Once the server has ended, each fault gives E_GONE. */
err_t map_load(const struct mapper *m, uint64_t offset, void *to, size_t bytes);
err_t map_store(const struct mapper *m, uint64_t offset, struct slice data);
/* Takes the faults of a store, which then does not block. E_RANGE: the byte is beyond the end of the file. */
err_t map_prepare_store(const struct mapper *m, uint64_t offset);
err_t map_sync(const struct mapper *m); /* msync */
err_t map_unmap(struct mapper *m);      /* munmap, which commits */
void map_abandon(struct mapper *m);     /* its program is killed */
void map_evict(const struct mapper *m); /* about half of the pages that are not pinned */
