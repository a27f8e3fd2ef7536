/* file.memory. mappings/mapped.c serves MAP_SHARED, and private_maps.c private mappings and program text. */
#include "mappings/mapped.h"
#include "server/paging/pager.h"

static uint64_t page_floor(uint64_t offset)
{
    return offset & ~(PAGE_BYTES - 1);
}

/* Blocks, and keeps the file's mutex meanwhile. */
static err_t prepare(const struct opener *o, const struct file_memory_in *in, struct origin origin, bool is_alone,
                     struct file_memory_out *out)
{
    struct file *file = o->file;
    uint64_t low = page_floor(in->first), size = file_size(file, &file->inode);
    if (low >= MEMORY_BYTES_BOUND || (in->length > MEMORY_BYTES_BOUND - in->first && size > MEMORY_BYTES_BOUND))
        return E_TOO_BIG;
    uint64_t high =
        smaller(page_floor(in->first + smaller(in->length, MEMORY_BYTES_BOUND) + PAGE_BYTES - 1), MEMORY_BYTES_BOUND);
    if (!(in->flags & FILE_MAP_SHARED))
        return private_map(file, o->user, low, high, out);
    const bool writable = (o->flags & (OPEN_WRITE | OPEN_APPEND)) == OPEN_WRITE;
    const struct mapping_request request = {low, high, writable && (in->flags & FILE_MAP_STORES), is_alone, origin};
    TRY(shared_open(o, &request));
    if (request.writes)
        shared_note_writer(file->mapping->cache, o->user);
    *out = (struct file_memory_out){.memory_give = true, .bytes = file_size(file, &file->inode)};
    return os_handle_dup(shared_entry(file->mapping->cache)->memory, MAPPER_RIGHTS | (writable ? RIGHT_WRITE : 0),
                         &out->memory);
}

err_t mirror_map(const struct opener *o, const struct file_memory_in *in, struct origin origin, bool is_alone,
                 struct file_memory_out *out)
{
    struct file *file = o->file;
    if (file->inode.fields.header.type != FILE_REGULAR)
        return E_NOT_SUPPORTED;
    if (!(o->flags & OPEN_READ))
        return E_ACCESS;
    TRY(opener_enter_to_read(o, smaller(in->first, FILE_BYTES_MAX), UINT64_MAX));
    err_t err = prepare(o, in, origin, is_alone, out);
    if (err == E_NO_MEMORY) {
        private_drop_unused();
        err = prepare(o, in, origin, is_alone, out);
    }
    mutex_unlock(&file->mutex);
    return err;
}

err_t serve_memory(struct request *r, const struct file_memory_in *in, struct file_memory_out *out)
{
    if (r->remote)
        return E_NODE_BOUND;
    struct origin origin;
    TRY(request_origin(r, in->flags & FILE_MAP_SHARED && in->flags & FILE_MAP_STORES, &origin));
    return mirror_map(badge_opener(r->badge), in, origin, false, out);
}

void mirror_describe(const struct file *file, struct data_file *saved)
{
    const struct mapping *m = file->mapping;
    if (!m)
        return;
    saved->memory = cache_entry_serial(shared_entry(m->cache));
    saved->mapped_low = m->low;
    saved->mapped_high = m->high;
    if (m->is_writable)
        saved->has_stores = 1u + shared_entry(m->cache)->is_kept; /* this server, and the supervisor */
}
