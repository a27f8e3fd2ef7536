/* The records that describe a pipe in a checkpoint. */
#include "files/files.h"
#include "memory/memory.h"
#include "private.h"

#include <abi/saved.h>
#include <base/compare.h>

void pipes_describe(const struct open_file *file, struct saved_file *saved)
{
    const struct pipe_state *p = pipe_of(file);
    saved->node = p->node == MEMFS_NONE ? 0 : p->node;
    saved->pipe = file->index + 1;
    saved->had_writer = p->had_writer;
    saved->count = pipe_filled(&p->pipe);
    saved->capacity = p->pipe.capacity;
    for (const struct open_file *end = open_next(NULL); end && saved->ends < p->readers + p->writers;
         end = open_next(end))
        if (end->kind == OPEN_PIPE && end->index == file->index)
            saved->ends++;
}

err_t pipes_save_bytes(const struct open_file *file, uint64_t offset, struct capture_save_out *out)
{
    const struct pipe *pipe = &pipe_of(file)->pipe;
    if (offset >= pipe_filled(pipe))
        return E_NOT_FOUND;
    out->record = pipe_peek(pipe, &page_pool, (uint32_t)offset, &out->record_length);
    out->record_length = (uint32_t)smaller(out->record_length, CAPTURE_SAVE_RECORD_MAX);
    out->next = offset + out->record_length;
    return E_OK;
}

err_t pipes_save_packets(const struct open_file *file, struct capture_save_out *out)
{
    const struct packets *packets = pipes_packets(pipe_of(file));
    static_assert(sizeof packets->list <= CAPTURE_SAVE_RECORD_MAX, "one record holds them");
    if (!packets || !packets->count)
        return E_NOT_FOUND;
    out->record = (const void *)packets->list;
    out->record_length = packets->count * (uint32_t)sizeof *packets->list;
    return E_OK;
}

err_t pipes_load_packets(const struct open_file *file, const struct capture_load_in *in)
{
    const uint32_t count = in->record_length / sizeof(struct pipe_packet);
    const err_t err = pipes_allow_packets(file);
    const struct pipe_state *p = pipe_of(file);
    if (err)
        return err;
    return packets_load(pipes_packets(p), &p->pipe, in->record, count);
}
