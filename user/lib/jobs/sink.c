/* A write-only stream of the file service. */
#include <abi/file.h>
#include <jobs/sink.h>
#include <os/serve.h>
#include <os/syscall.h>

static err_t handle_write(struct request *r, const struct file_write_in *in, struct file_write_out *out)
{
    const struct sink *sink = r->server->context;
    out->written = in->data_length;
    return sink->write(r->badge, in->data, in->data_length);
}

static err_t handle_write_bulk(struct request *r, const struct file_write_bulk_in *in, struct file_write_bulk_out *out)
{
    const struct sink *sink = r->server->context;
    char block[16384];
    err_t err = E_OK;
    while (!err && out->written < r->in.lent_length) {
        uint64_t left = r->in.lent_length - out->written;
        uint32_t count = (uint32_t)(left < sizeof block ? left : sizeof block);
        err = lent_read(r->reply, out->written, block, count);
        if (!err)
            err = sink->write(r->badge, block, count);
        out->written += count;
    }
    return err;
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
