/* A write-only stream of the file service. */
#include <abi/file.h>
#include <jobs/sink.h>
#include <os/serve.h>
#include <os/syscall.h>
#include <stdlib.h>
#include <string.h>

#define BULK_MAX 65536u

/* A write that waits. Its bytes are taken only when it is answered, so an interrupted caller can repeat it. */
struct sink_write {
    struct sink_write *next;
    handle_t reply;
    uint64_t badge;
    uint32_t count;
    bool is_lent; /* else the bytes follow */
    char bytes[];
};

static err_t write_lent(const struct sink *sink, uint64_t badge, handle_t reply, uint32_t count)
{
    char block[16384];
    err_t err = E_OK;
    for (uint32_t done = 0, part; !err && done < count; done += part) {
        part = count - done < sizeof block ? count - done : (uint32_t)sizeof block;
        err = lent_read(reply, done, block, part);
        if (!err)
            err = sink->write(badge, block, part);
    }
    return err;
}

/* False: it need not wait, or there is no memory to remember it. */
static bool keep_waiting(struct request *r, const void *bytes, uint32_t count)
{
    struct sink *sink = r->server->context;
    struct sink_write **end = &sink->waiting;
    if (!sink->is_full || !sink->is_full(r->badge))
        return false;
    struct sink_write *w = malloc(sizeof *w + (bytes ? count : 0));
    if (!w)
        return false;
    *w = (struct sink_write){.reply = request_keep(r), .badge = r->badge, .count = count, .is_lent = !bytes};
    if (bytes)
        memcpy(w->bytes, bytes, count);
    while (*end)
        end = &(*end)->next;
    *end = w;
    return true;
}

void sink_resume(struct sink *sink)
{
    for (struct sink_write **link = &sink->waiting, *w;;) {
        w = *link;
        if (!w)
            break;
        if (!reply_wanted(w->reply)) {
            os_handle_close(w->reply);
        } else if (sink->is_full(w->badge)) {
            link = &w->next;
            continue;
        } else if (w->is_lent) {
            file_write_bulk_reply(w->reply, write_lent(sink, w->badge, w->reply, w->count),
                                  &(struct file_write_bulk_out){w->count});
        } else {
            file_write_reply(w->reply, sink->write(w->badge, w->bytes, w->count), &(struct file_write_out){w->count});
        }
        *link = w->next;
        free(w);
    }
}

static err_t handle_write(struct request *r, const struct file_write_in *in, struct file_write_out *out)
{
    const struct sink *sink = r->server->context;
    out->written = in->data_length;
    return keep_waiting(r, in->data, in->data_length) ? REPLY_LATER : sink->write(r->badge, in->data, in->data_length);
}

static err_t handle_write_bulk(struct request *r, const struct file_write_bulk_in *in, struct file_write_bulk_out *out)
{
    out->written = r->in.lent_length < BULK_MAX ? (uint32_t)r->in.lent_length : BULK_MAX;
    return keep_waiting(r, NULL, out->written) ? REPLY_LATER
                                               : write_lent(r->server->context, r->badge, r->reply, out->written);
}

/* Reading gives end-of-file, so the stream also serves as an empty standard input. */
static err_t handle_read(struct request *r, const struct file_read_in *in, struct file_read_out *out)
{
    out->data = "";
    return E_OK;
}

static err_t handle_read_bulk(struct request *r, const struct file_read_bulk_in *in, struct file_read_bulk_out *out)
{
    return E_OK;
}

static err_t handle_stat(struct request *r, const struct file_stat_in *in, struct file_stat_out *out)
{
    *out = (struct file_stat_out){.kind = FILE_PIPE, .mode = 0600, .inode = r->badge};
    return E_OK;
}

static err_t handle_seek(struct request *r, const struct file_seek_in *in, struct file_seek_out *out)
{
    return E_PIPE;
}

static err_t handle_poll(struct request *r, const struct file_poll_in *in, struct file_poll_out *out)
{
    out->ready = in->events & (POLL_READABLE | POLL_WRITABLE);
    return E_OK;
}

const struct file_server sink_handlers = {.read = handle_read,
                                          .read_bulk = handle_read_bulk,
                                          .write = handle_write,
                                          .write_bulk = handle_write_bulk,
                                          .stat = handle_stat,
                                          .seek = handle_seek,
                                          .poll = handle_poll};

err_t sink_open(handle_t endpoint, uint64_t badge, handle_t *stream_out)
{
    return os_handle_mint(endpoint, badge, RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO, stream_out);
}
