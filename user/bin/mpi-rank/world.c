#include "world.h"

#include <abi/roles.h>
#include <abi/system_keys.h>
#include <err.h>
#include <shoal/barrier.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PATIENCE_MS 60000u /* for an election */
#define START_MS    600000u
#define RETRY_US    200000u
#define STATUS_LOST 125
#define PIECE_BYTES SHOAL_VALUE_MAX

typedef char key_name[SHOAL_KEY_MAX + 1];

/* Whether to repeat a call, which must be harmless to repeat. E_NOT_FOUND is an answer. */
static bool repeats(const struct world *w, err_t err, uint64_t deadline)
{
    if (!err || err == E_NOT_FOUND)
        return false;
    if ((err != E_NOT_DELIVERED && shoal_outcome(err) != SHOAL_UNKNOWN) || shoal_now_ns() >= deadline)
        errx(STATUS_LOST, "rank %u cannot reach the others through the cluster's keys: %s", w->rank,
             shoal_error_text(err));
    usleep(RETRY_US);
    return true;
}

static const char *name_of(const struct world *w, const char *kind, const char *key, key_name name_out)
{
    snprintf(name_out, sizeof(key_name), "%s%s%s", w->prefix, kind, key);
    return name_out;
}

static void put(const struct world *w, const char *name, const char *value, size_t bytes)
{
    const uint64_t deadline = shoal_in_ms(PATIENCE_MS);
    while (repeats(w, shoal_put_ephemeral(&w->session, deadline, name, value, bytes, NULL), deadline))
        continue;
}

/* False: no such key. */
static bool get(const struct world *w, const char *name, char *value_out, size_t capacity, size_t *bytes_out)
{
    const uint64_t deadline = shoal_in_ms(PATIENCE_MS);
    err_t err;
    do
        err = shoal_get(shoal_cluster(), deadline, name, value_out, capacity, bytes_out, NULL);
    while (repeats(w, err, deadline));
    return !err;
}

static void await_all(const struct world *w, const char *barrier, uint32_t parties, uint64_t deadline)
{
    key_name name;
    err_t err;
    for (;;) {
        err = shoal_barrier(shoal_cluster(), deadline, name_of(w, barrier, "", name), parties);
        if (err != E_NOT_DELIVERED || !repeats(w, err, deadline))
            break;
    }
    if (err)
        errx(STATUS_LOST, "rank %u gave up waiting for the others: %s", w->rank, shoal_error_text(err));
}

void world_join(struct world *w)
{
    const uint64_t deadline = shoal_in_ms(PATIENCE_MS);
    char permitted[CLUSTER_PREFIX_MAX + 1], place[24];
    key_name name;
    uint32_t classes;
    while (repeats(w, shoal_cluster_permits(shoal_cluster(), deadline, &classes, permitted), deadline) ||
           repeats(w, shoal_session_open(shoal_cluster(), deadline, &w->session), deadline))
        continue;
    snprintf(w->prefix, sizeof w->prefix, "%s" PRIVATE_KEY_MARK "%u/mpi/%.48s/", permitted, cluster_user(classes),
             w->name);
    snprintf(place, sizeof place, "%u-%u", w->rank, w->node);
    put(w, name_of(w, "node/", place, name), "", 0);
    await_all(w, "barrier", w->size, shoal_in_ms(START_MS));
    w->has_joined = true;
}

void world_barrier(const struct world *w)
{
    await_all(w, "barrier", w->size, SHOAL_NEVER);
}

void world_put(const struct world *w, const char *key, const char *value)
{
    key_name name;
    put(w, name_of(w, "key/", key, name), value, strlen(value));
}

bool world_get(const struct world *w, const char *key, char value_out[PMI_VALUE_BYTES])
{
    key_name name;
    size_t bytes = 0;
    const bool exists = get(w, name_of(w, "key/", key, name), value_out, PMI_VALUE_BYTES - 1, &bytes);
    value_out[exists ? bytes : 0] = 0;
    return exists;
}

void world_nodes(const struct world *w, uint32_t *nodes_out)
{
    const uint64_t deadline = shoal_in_ms(PATIENCE_MS);
    struct shoal_keys keys;
    struct shoal_key key;
    key_name prefix;
    unsigned rank, node;
    for (err_t err = shoal_keys_begin(&keys, shoal_cluster(), name_of(w, "node/", "", prefix)); err != E_NOT_FOUND;) {
        (void)repeats(w, err, deadline);
        err = shoal_keys_next(&keys, deadline, &key);
        if (!err && sscanf(key.name + strlen(prefix), "%u-%u", &rank, &node) == 2 && rank < w->size)
            nodes_out[rank] = node;
    }
}

/* Two sets of keys suffice, since no node is more than one round ahead of another. */
static const char *name_of_piece(const struct world *w, uint32_t round, uint32_t node, size_t offset, key_name name_out)
{
    char key[48];
    snprintf(key, sizeof key, "%u-%u-%zu", round % 2, node, offset);
    return name_of(w, "piece/", key, name_out);
}

/* A node's last piece is the one that is not full. */
char *world_gather(const struct world *w, const uint32_t *nodes, uint32_t count, const char *own, size_t bytes,
                   size_t *bytes_out)
{
    static uint32_t round;
    char piece[PIECE_BYTES], *all;
    key_name name;
    round++;
    for (size_t at = 0; at <= bytes; at += PIECE_BYTES)
        put(w, name_of_piece(w, round, w->node, at, name), own + at,
            bytes - at < PIECE_BYTES ? bytes - at : PIECE_BYTES);
    await_all(w, "gather", count, SHOAL_NEVER);
    FILE *out = open_memstream(&all, bytes_out);
    for (uint32_t i = 0; out && i < count; i++) {
        for (size_t at = 0, length = PIECE_BYTES; length == PIECE_BYTES; at += length) {
            if (!get(w, name_of_piece(w, round, nodes[i], at, name), piece, sizeof piece, &length))
                errx(1, "rank %u cannot finish, since a rank on node %u has ended", w->rank, nodes[i]);
            fwrite(piece, 1, length, out);
        }
    }
    if (!out || ferror(out) || fclose(out) != 0)
        err(1, "rank %u", w->rank);
    return all;
}
