/* Readiness of pipes and counters. All other files are always ready. */
#include "counters/counters.h"
#include "pipes/pipes.h"
#include "private.h"

static struct watch_source *source_of(struct open_file *file)
{
    return file->kind == OPEN_PIPE ? pipes_watchers(file) : file->kind == OPEN_COUNTER ? counters_watchers(file) : NULL;
}

static uint32_t ready_for_watch(uint64_t badge)
{
    const struct open_file *file = open_of_badge(badge);
    if (file->kind == OPEN_COUNTER)
        return counters_ready(file);
    return pipes_ready_for_watch(file);
}

static uint32_t directions_of(uint64_t badge)
{
    const uint32_t flags = open_of_badge(badge)->flags;
    return (flags & OPEN_READ ? POLL_READABLE : 0u) | (flags & OPEN_WRITE ? POLL_WRITABLE : 0u);
}

const struct watch_ops polls_ops = {
    .ready = ready_for_watch, .directions = directions_of, .recall = ring_server_recall};

err_t polls_poll(struct request *r, const struct file_poll_in *in, struct file_poll_out *out)
{
    struct open_file *file = open_of_badge(r->badge);
    if (!file)
        return E_BAD_HANDLE;
    ring_server_expect(r->badge, in->events, in->notification != HANDLE_NONE);
    if (file->kind == OPEN_PIPE && in->events & POLL_READABLE)
        pipes_note_demand(file);
    if (file->kind == OPEN_PIPE)
        out->ready = pipes_ready(file, in->events);
    else
        out->ready = in->events & (file->kind == OPEN_COUNTER ? counters_ready(file) : POLL_READABLE | POLL_WRITABLE);
    return out->ready || !source_of(file) ? E_OK : watch_poll(source_of(file), r, in);
}

err_t polls_watch(struct request *r, const struct file_watch_in *in, struct file_watch_out *out)
{
    struct open_file *file = open_of_badge(r->badge);
    ring_server_expect(r->badge, in->events, true);
    if (file && file->kind == OPEN_PIPE && in->events & POLL_READABLE)
        pipes_note_demand(file);
    return !file ? E_BAD_HANDLE : source_of(file) ? watch_serve(source_of(file), r, in, out) : E_NOT_SUPPORTED;
}

void polls_forget(struct open_file *file, uint64_t badge)
{
    if (source_of(file))
        watch_forget(source_of(file), badge);
}
