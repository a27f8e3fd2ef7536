/* Mappings of /data. mirror.c takes the requests, and passes them to one of the two kinds. pager.c has what these
 * share. */
#pragma once

#include "files/accounts/holdings.h"
#include "server/server.h"

#include <os/pager.h>
#include <pager/cache_table.h>

struct mapping_request;

enum map_kind { MAP_KIND_PRIVATE, MAP_KIND_SHARED };

/* ---- pager.c ---- */

/* Copies and baselines may not use the node's reserve. Caches may, so that a full node can still read them. */
extern struct map_budgets {
    handle_t caches; /* it outlives this server */
    handle_t copies, baselines;
} map_budgets;

void pager_resume(void); /* before the server answers anybody */
/* Makes the Budgets, and starts to serve faults and to sweep. The caller then adds its entry without blocking. */
err_t pager_start(void);
size_t pager_files_max(void);             /* with a shared mapping, and as many with a copy */
err_t pager_open_volume(uint64_t volume); /* blocks. E_GONE: /data was in memory, and ended with an earlier server */
/* Has the supervisor keep the cache with these notes, in place of earlier ones. `noted` may be NULL. */
err_t pager_keep(struct cache_entry *cache, enum map_kind kind, struct slice notes, handle_t *noted);
err_t pager_rewrite(handle_t noted, struct slice notes); /* with as many bytes as before */
void pager_drop(struct cache_table *table, struct cache_entry *cache);

/* Both kinds have these:
 *   fault   blocks, and gives E_GONE for a Memory that is not in its table.
 *   tend    is the visitor of the sweep.
 *   resume  takes over a cache of an earlier server. */

/* ---- private_maps.c ---- */

extern struct cache_table private_maps;
err_t private_fault(const struct page_fault *fault);
void private_tend(void *map, bool is_unused);
void private_resume(handle_t memory, struct slice saved);
/* Blocks. The caller holds file->mutex. */
err_t private_map(struct file *file, uint32_t user, uint64_t low, uint64_t high, struct file_memory_out *out);
void private_drop_unused(void);

/* ---- shared_pages.c ---- */

extern struct cache_table shared_maps;
err_t shared_fault(const struct page_fault *fault);
void shared_tend(void *record, bool is_unused);
void shared_resume(handle_t memory, handle_t noted, struct slice saved);
err_t shared_open(const struct opener *o, const struct mapping_request *request); /* as mapping_open */
void shared_note_writer(struct host_pages *pages, uint32_t user);
void shared_note_lockers(void); /* after lockers.c has got another user */
const struct cache_entry *shared_entry(const struct host_pages *pages);
