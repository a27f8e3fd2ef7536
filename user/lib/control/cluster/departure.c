/* Before a node is drained or removed: asks /data, and waits until the node's data has been copied. */
#include "../private.h"

#include <base/try.h>
#include <control/cluster.h>
#include <control/storage.h>
#include <idl/fs.h>
#include <os/service.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <unistd.h>

#define POLL_US      500000
#define ANSWER_MS    90000
#define FIRST_ASK_MS 3000  /* for which a refusal is doubted: a store may be starting */
#define LATER_ASK_MS 30000 /* the same while data moves, and stores are busy */

struct departure {
    uint32_t node;
    enum fs_depart how;
    uint32_t verdict; /* enum fs_departure */
    char words[FS_DEPART_WORDS_MAX + 1];
};

static err_t ask_once(struct control *c, struct departure *d)
{
    handle_t server;
    err_t err = shoal_data_service(&server);
    if (err)
        return err;
    err = fs_depart(server, deadline_in(c, ANSWER_MS), d->node, d->how, c->cluster, &d->verdict, d->words);
    os_handle_close(server);
    return err;
}

static err_t ask(struct control *c, struct departure *d, uint32_t patience_ms)
{
    char text[CONTROL_TEXT_BYTES];
    for (uint64_t deadline = deadline_in(c, patience_ms);; usleep(POLL_US)) {
        err_t err = ask_once(c, d);
        if (!err && d->verdict != FS_DEPARTURE_REFUSED)
            return E_OK;
        if (err == E_NO_RIGHT || err == E_NOT_FINALIZED)
            return control_fail(c, err, "%u: %s", d->node, control_error_text(c->cluster, err, text));
        if (os_deadline_ms(0) < deadline)
            continue;
        if (err)
            return control_fail(c, E_NOT_DELIVERED, "cannot check whether /data needs node %u: %s", d->node,
                                control_error_text(c->cluster, err, text));
        return control_fail(c, E_CONFLICT, "/data needs node %u: %s", d->node, d->words);
    }
}

/* Asks until the node may go, or the answer is `enough`. E_TIMED_OUT, without a sentence, at the deadline. */
static err_t await_verdict(struct control *c, struct departure *d, enum fs_departure enough, uint64_t deadline)
{
    for (uint32_t shown = 0; d->verdict != FS_DEPARTURE_READY && d->verdict != enough;) {
        if (os_deadline_ms(0) >= deadline)
            return E_TIMED_OUT;
        if (d->verdict != shown)
            control_warn(c, "node %u: %s", d->node, d->words);
        shown = d->verdict;
        usleep(POLL_US);
        err_t err = ask(c, d, LATER_ASK_MS);
        if (err)
            return err;
    }
    if (d->verdict == FS_DEPARTURE_READY && d->words[0])
        control_warn(c, "node %u: %s", d->node, d->words);
    return E_OK;
}

err_t control_storage_keep(struct control *c, uint32_t node)
{
    const err_t err = ask(c, &(struct departure){.node = node, .how = FS_DEPART_KEEP_DATA}, FIRST_ASK_MS);
    return err == E_NOT_FINALIZED ? E_OK : err; /* nothing moves the node's data */
}

err_t control_storage_await_drain(struct control *c, uint32_t node)
{
    struct departure d = {.node = node, .how = FS_DEPART_DRAIN};
    TRY(ask(c, &d, LATER_ASK_MS));
    return await_verdict(c, &d, FS_DEPARTURE_READY, DEADLINE_NEVER);
}

/* A removed node no longer answers, so its data is copied while it is only drained. */
static err_t copy_before_removal(struct control *c, struct departure *d)
{
    char message[CONTROL_TEXT_BYTES];
    err_t err = await_verdict(c, d, FS_DEPARTURE_MOVING, c->deadline);
    if (!err && d->verdict == FS_DEPARTURE_MOVING) {
        err = control_node_change_unchecked(c, d->node, CLUSTER_MEMBERS_DRAIN, message);
        if (!err) {
            err = await_verdict(c, d, FS_DEPARTURE_READY, c->deadline);
            if (err)
                control_warn(c, "node %u stays drained; `nodes undrain %u` ends that", d->node, d->node);
        }
    }
    if (err != E_TIMED_OUT)
        return err;
    return control_fail(c, E_CONFLICT, "/data still needs node %u", d->node);
}

/* /data cannot answer before the upgrade is finalized, and that needs every member. So a missing one may go unasked. */
static err_t release_before_finalize(struct control *c, uint32_t node)
{
    struct control_versions versions = {0};
    const err_t err = control_versions_read(c->cluster, &versions);
    const struct cluster_version *row = control_versions_find(&versions, node);
    const bool is_ready = row && row->joined;
    free(versions.rows);
    if (err || is_ready)
        return control_fail(c, E_CONFLICT,
                            "node %u is up; run `upgrade finalize` first, so that its data can be copied", node);
    control_warn(c, "node %u: keep its disks until `fs status` shows a healthy /data after `upgrade finalize`", node);
    return E_OK;
}

err_t control_storage_release(struct control *c, uint32_t node, enum fs_depart how)
{
    struct departure d = {.node = node, .how = how};
    err_t err = ask(c, &d, FIRST_ASK_MS);
    if (err == E_NOT_FINALIZED && how == FS_DEPART_REMOVE)
        return release_before_finalize(c, node);
    if (err || how == FS_DEPART_DRAIN)
        return err;
    return copy_before_removal(c, &d);
}
