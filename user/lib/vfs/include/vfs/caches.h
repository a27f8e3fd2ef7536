/* The caches that a file server lends to programs (abi/timed_grants.h). They end with the server. caches.c has them for
 * Shoal, and a simulator has its own. Nothing here blocks. */
#pragma once

#include <abi/timed_grants.h>

err_t vfs_cache_create(uint64_t bytes, handle_t *cache_out); /* all its pages are missing */
void vfs_cache_destroy(handle_t cache);                      /* which recalls its grants */
/* False: a page is missing. */
bool vfs_cache_read(handle_t cache, uint64_t offset, void *to, size_t bytes);
/* Replaces pages, from the start of one on. Zeros fill the last. Without memory, they are missing afterwards. */
void vfs_cache_supply(handle_t cache, uint64_t offset, const void *from, size_t bytes);
/* Gives the caller behind the Reply a grant, and returns its ticket. 0: the caller is remote, or has gone. */
uint64_t vfs_cache_lend(handle_t cache, handle_t reply, struct grant_deadline deadline);
void vfs_cache_recall(handle_t cache);
