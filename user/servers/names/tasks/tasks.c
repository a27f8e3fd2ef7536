/* What the job server needs for the files of its tasks: reservations, their use, and copies of inputs. */
#include "tasks.h"

#include "memory/memory.h"
#include "paths/paths.h"

#include <base/time_units.h>
#include <base/try.h>
#include <os/syscall.h>

#define LEAST_BYTES      (4u << 20) /* /tmp still works on a node that is fully reserved */
#define COPIED_BYTES_MAX 16384u     /* a clone of a smaller file is a plain copy, which needs no handle */

err_t tasks_find_directory(const char *text, uint32_t *dir_out)
{
    err_t err = tree_find_node(text, E_READ_ONLY, dir_out);
    return err || memfs.nodes[*dir_out].kind == FILE_DIRECTORY ? err : E_NOT_DIRECTORY;
}

err_t tasks_reserve(struct request *r, const struct names_reserve_in *in, struct names_reserve_out *out)
{
    uint32_t dir;
    if (in->bytes / PAGE_BYTES > UINT32_MAX)
        return E_RANGE;
    TRY(tasks_find_directory(in->path, &dir));
    /* The files of the boot bundle are in memory too. */
    const uint64_t node_bytes =
        in->node_bytes > name_space.bundle->bytes ? in->node_bytes - name_space.bundle->bytes : 0;
    memfs.quotas.node_pages = node_bytes / PAGE_BYTES;
    memfs.quotas.least_pages = LEAST_BYTES / PAGE_BYTES;
    quota_reserve(&memfs, dir, (uint32_t)(in->bytes / PAGE_BYTES));
    users_reclaim(true);
    return E_OK;
}

err_t tasks_sponsor(struct request *r, const struct names_sponsor_in *in, struct names_sponsor_out *out)
{
    uint32_t dir;
    err_t err = tasks_find_directory(in->path, &dir);
    if (err)
        return err;
    memfs.nodes[dir].quota.share = in->share;
    if (memfs.nodes[dir].area)
        memfs.nodes[dir].area->share = in->share;
    return E_OK;
}

void tasks_before_write(const struct request *r, uint32_t node, uint64_t count)
{
    const uint32_t growth = (uint32_t)(count / PAGE_BYTES) + 4; /* with two partial pages and two tables */
    if (quota_left(&memfs, node) >= growth || quota_is_paid(&memfs, node))
        return;
    const struct sys_result share = os_control(r->reply, OP_REPLY_SHARE, 0, 0, 0, 0);
    if (!share.err)
        quota_adopt(&memfs, node, share.value, growth);
}

err_t tasks_usage(struct request *r, const struct names_usage_in *in, struct names_usage_out *out)
{
    uint32_t dir;
    uint64_t pages = 0;
    err_t err = tasks_find_directory(in->path, &dir);
    if (err)
        return err;
    for (uint32_t n = dir; n != MEMFS_NONE; n = memfs_next_below(&memfs, dir, n)) {
        if (memfs.nodes[n].shared) /* stores to a mapping allocate without a request */
            mapping_charge(&memfs.nodes[n]);
        pages += memfs.nodes[n].quota.pages;
    }
    const struct quota *quota = &memfs.nodes[dir].quota;
    out->bytes = (quota->reserved_pages ? quota->paid_pages : pages) * PAGE_BYTES;
    return E_OK;
}

/* The fraction of a second in a clone's modification time. Any write replaces this mark, and a move keeps it. */
#define CLONE_MARK_NS 1u

static err_t copy_contents(uint32_t from, uint32_t to)
{
    const uint64_t now_ns = memfs.nodes[to].modified_ns;
    uint32_t count, written;
    for (uint64_t at = 0;; at += count) {
        count = memfs_read(&memfs, from, at, names_bulk, sizeof names_bulk);
        if (!count)
            break;
        if (memfs_write(&memfs, to, at, names_bulk, count, now_ns, &written) || written < count)
            return E_FULL;
    }
    return E_OK;
}

err_t tasks_clone(struct request *r, const struct names_clone_in *in, struct names_clone_out *out)
{
    uint32_t from, to;
    TRY(tree_find_node(in->from, E_INVALID, &from));
    from = memfs_content(&memfs, from);
    struct memfs_node *source = &memfs.nodes[from];
    if (source->kind != FILE_REGULAR || source->blocks)
        return E_INVALID;
    TRY(tree_create(in->to, FILE_REGULAR, source->mode, &to));
    struct memfs_node *copy = &memfs.nodes[to];
    memfs_set_owner(&memfs, to, source->user);
    copy->group = source->group;
    err_t err = E_OK;
    if (source->bytes <= COPIED_BYTES_MAX || !mapping_clone(source, copy))
        err = copy_contents(from, to);
    if (err)
        memfs_unlink(&memfs, to, copy->modified_ns);
    else
        copy->modified_ns = copy->modified_ns / NS_PER_S * NS_PER_S + CLONE_MARK_NS;
    return err;
}

bool tasks_is_unchanged_clone(const char *path)
{
    uint32_t n;
    if (tree_find_node(path, E_INVALID, &n))
        return false;
    struct memfs_node *node = &memfs.nodes[memfs_content(&memfs, n)];
    mapping_note_stores(node);
    return node->kind == FILE_REGULAR && node->modified_ns % NS_PER_S == CLONE_MARK_NS;
}
