/* What the ranks of one MPI run share: keys and a barrier of the cluster, below mpi/WORLD/ among the names that are
 * private to their user. There is no central process. A rank's keys end with it, so every rank stays until all have
 * finished. Every function blocks, and ends the process with a message if the cluster refuses. */
#pragma once

#include <shoal/keys.h>

#define PMI_KEY_BYTES   64u
#define PMI_VALUE_BYTES 1024u

struct world {
    const char *name;
    uint32_t rank, size, node;
    bool has_joined;
    struct shoal_session session;
    char prefix[CLUSTER_PREFIX_MAX + 80];
};

/* Returns once all ranks have joined. */
void world_join(struct world *w);
void world_barrier(const struct world *w);
void world_put(const struct world *w, const char *key, const char *value);
/* False: no such key. */
bool world_get(const struct world *w, const char *key, char value_out[PMI_VALUE_BYTES]);
/* Fills in the node of each rank. */
void world_nodes(const struct world *w, uint32_t *nodes_out);
/* One rank on each of `nodes` calls it. Returns the data of all, in that order, for the caller to free. */
char *world_gather(const struct world *w, const uint32_t *nodes, uint32_t count, const char *own, size_t bytes,
                   size_t *bytes_out);
