/* Faults of /data, for `nodes` and /healthz. */
#include "../private.h"

#include <control/health.h>
#include <control/nodes.h>
#include <control/storage.h>

enum { STORAGE_LIMIT_MS = 2000 };

/* *out is the caller's to free. It has no stores if there was no answer. */
static err_t read_promptly(struct control *c, struct control_storage **out)
{
    const uint64_t deadline = c->deadline;
    *out = calloc(1, sizeof **out);
    if (!*out)
        return control_fail(c, E_NO_MEMORY, "out of memory");
    c->deadline = deadline_in(c, STORAGE_LIMIT_MS);
    err_t err = control_storage_read(c, *out);
    const bool late = err && os_clock(CLOCK_ID_MONOTONIC_NS) >= c->deadline;
    c->deadline = deadline;
    if (err)
        (*out)->status.store_count = 0;
    else if ((*out)->status.health == FS_UNAVAILABLE)
        err = control_fail(c, E_IO, "%s", control_storage_error_text(E_IO));
    return late ? E_TIMED_OUT : err;
}

err_t control_storage_check(struct control *c)
{
    struct control_storage *storage;
    err_t err = read_promptly(c, &storage);
    free(storage);
    return err;
}

static void add_note(struct cluster_node *node, const char *text)
{
    const size_t used = strnlen(node->note, sizeof node->note - 1);
    const bool fits = used + strlen(", ") + strlen(text) < sizeof node->note;
    snprintf(node->note + used, sizeof node->note - used, "%s%s", used ? ", " : "", fits ? text : "no /data");
}

static void note_store(struct cluster_node *node, const struct control_storage *storage)
{
    for (const struct fs_store_row *s = storage->stores; s < storage->stores + storage->status.store_count; s++)
        if (s->node == node->node && (s->state == FS_STORE_FAILED || s->state == FS_STORE_DOWN)) {
            add_note(node, s->state == FS_STORE_FAILED ? "/data store failed" : "/data store down");
            return;
        }
}

void control_note_storage(handle_t cluster, const struct cluster_status *status, struct cluster_node *nodes,
                          uint32_t count)
{
    struct control c;
    struct control_storage *storage;
    if (status->cannot_commit || !status->quorum) /* the notes say so, and the file server would not answer */
        return;
    control_open(&c, cluster, DEADLINE_NEVER);
    const err_t err = read_promptly(&c, &storage);
    for (struct cluster_node *node = nodes; storage && node < nodes + count; node++) {
        if (node->node == status->node && err && err != E_TIMED_OUT)
            add_note(node, "cannot serve /data; see `fs status`");
        else if (node->state == CLUSTER_NODE_UP)
            note_store(node, storage);
    }
    free(storage);
    control_close(&c);
}
