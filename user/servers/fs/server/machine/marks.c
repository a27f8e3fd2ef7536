/* What the store asks of the kernel's cluster service: marks and tallies. */
#include "server/server.h"

#include <idl/cluster.h>
#include <stdlib.h>

#define SERVICE os_startup_handle(STARTUP_CLUSTER), os_deadline_ms(5000)

/* The head of a row of cluster.list. The key follows, padded to 8 bytes. */
struct listed_key {
    uint64_t revision;
    uint32_t value_bytes, key_bytes;
};

err_t host_mark_get(struct fs *fs, uint64_t store, uint64_t *mark, uint64_t *revision)
{
    uint8_t value[CLUSTER_GET_VALUE_MAX];
    uint32_t length;
    struct lock_name key = fs_lock_name("mark", store, 0);
    TRY(UNLOCKED(cluster_get(SERVICE, key.text, revision, value, sizeof value, &length)));
    return slice_get((struct slice){value, length}, mark, sizeof *mark) ? E_OK : E_NOT_FOUND;
}

err_t host_mark_put(struct fs *fs, uint64_t store, uint64_t mark, uint64_t *revision)
{
    struct lock_name key = fs_lock_name("mark", store, 0);
    return UNLOCKED(cluster_put(SERVICE, *revision, key.text, &mark, sizeof mark, revision));
}

/* Leaves the last key in `last`. */
static err_t add_marks(struct slice page, size_t prefix_bytes, struct lock_name *last, struct array *listed_marks)
{
    for (struct listed_key row; slice_get(page, &row, sizeof row);) {
        if (row.key_bytes >= sizeof last->text || !slice_get(slice_from(page, sizeof row), last->text, row.key_bytes))
            return E_BAD_MESSAGE;
        last->text[row.key_bytes] = 0;
        const struct listed_mark mark = {strtoull(last->text + prefix_bytes, NULL, 16), row.revision};
        array_add(listed_marks, SLICE_OF(mark));
        page = slice_from(page, sizeof row + ((row.key_bytes + 7) & ~7u));
    }
    return E_OK;
}

err_t host_marks_list(struct fs *fs, struct array *listed_marks)
{
    const struct lock_name prefix = fs_lock_name("mark/", 0, 0);
    struct lock_name last = {""};
    uint8_t page[CLUSTER_LIST_KEYS_MAX];
    uint32_t length;
    do {
        TRY(UNLOCKED(cluster_list(SERVICE, prefix.text, last.text, page, sizeof page, &length)));
        TRY(add_marks((struct slice){page, length}, strlen(prefix.text), &last, listed_marks));
    } while (length);
    return E_OK;
}

err_t host_mark_delete(struct fs *fs, struct listed_mark mark)
{
    const struct lock_name key = fs_lock_name("mark", mark.store, 0);
    return UNLOCKED(cluster_del(SERVICE, mark.revision, key.text, NULL));
}

err_t host_tally_get(struct fs *fs, uint32_t user, struct tally *tally, uint64_t *revision)
{
    const struct lock_name key = fs_lock_name("tally", 0, user);
    uint32_t length;
    TRY(UNLOCKED(cluster_get_local(SERVICE, key.text, revision, tally, sizeof *tally, &length)));
    return length == sizeof *tally ? E_OK : E_NOT_FOUND;
}

err_t host_tally_put(struct fs *fs, uint32_t user, struct tally tally, uint64_t if_revision)
{
    const struct lock_name key = fs_lock_name("tally", 0, user);
    return UNLOCKED(cluster_put(SERVICE, if_revision, key.text, &tally, sizeof tally, NULL));
}
