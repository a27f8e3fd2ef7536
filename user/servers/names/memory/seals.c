/* The requests of sealing.msg. */
#include "files/files.h"
#include "memory.h"

/* `needs` are enum open_flags. */
static err_t node_for(const struct request *r, uint32_t needs, struct memfs_node **node_out)
{
    const struct open_file *file = open_of_badge(r->badge);
    if (!file || file->kind != OPEN_MEMORY || memfs.nodes[file->index].kind != FILE_REGULAR)
        return E_INVALID;
    *node_out = &memfs.nodes[file->index];
    return (file->flags & needs) == needs ? E_OK : E_NOT_PERMITTED;
}

static uint32_t seals_of(const struct memfs_node *node)
{
    return node->seals & SEALS_ALLOWED ? node->seals & SEALS_ALL : SEAL_SEALS;
}

static err_t serve_allow(struct request *r, const struct sealing_allow_in *in, struct sealing_allow_out *out)
{
    struct memfs_node *node;
    const err_t err = node_for(r, OPEN_WRITE, &node);
    if (err)
        return err;
    if (node->links || node->bytes)
        return E_NOT_PERMITTED;
    node->seals |= SEALS_ALLOWED;
    return E_OK;
}

static err_t serve_add(struct request *r, const struct sealing_add_in *in, struct sealing_add_out *out)
{
    struct memfs_node *node;
    const err_t err = node_for(r, OPEN_WRITE, &node);
    if (err)
        return err;
    if (in->seals & ~(uint32_t)SEALS_ALL)
        return E_INVALID;
    if (seals_of(node) & SEAL_SEALS)
        return E_NOT_PERMITTED;
    if ((in->seals & ~seals_of(node) & SEAL_WRITE) && (node->page_cache || (node->shared && mapping_is_in_use(node))))
        return E_BUSY;
    node->seals |= (uint8_t)in->seals;
    return E_OK;
}

static err_t serve_get(struct request *r, const struct sealing_get_in *in, struct sealing_get_out *out)
{
    struct memfs_node *node;
    const err_t err = node_for(r, 0, &node);
    if (!err)
        out->seals = seals_of(node);
    return err;
}

const struct sealing_server sealing_handlers = {.allow = serve_allow, .add = serve_add, .get = serve_get};
