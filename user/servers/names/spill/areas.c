/* Makes areas, and decides how much memory and disk space each may have. */
#include "blocks.h"
#include "memory/memory.h"
#include "paths/paths.h"
#include "tasks/tasks.h"

#include <base/assert.h>
#include <base/compare.h>
#include <base/try.h>
#include <os/memory.h>
#include <os/startup.h>

#define MEMORY_SHARE  8u  /* files spill beyond this part of their task's or node's memory, or if less of it is free */
#define RECHECK_PAGES 64u /* by which files grow between two looks at the free memory */
#define DISK_SHARE    2u  /* an area without a limit may have this part of the disks' space for blocks */

static struct area *areas; /* each has a node, or has been joined by one that has */
static uint32_t area_end;
static uint64_t ram_pages;

void spill_init(void)
{
    if (os_pages(2 * sizeof *areas * memfs.node_limit, (void **)&areas))
        os_panic("names: no memory for a table");
    ram_pages = names.ram_bytes / PAGE_BYTES;
    blocks_init(names.ram_bytes);
}

void spill_alarm(void)
{
    parked_alarm();
    page_caches_review();
    mapped_review();
}

err_t spill_make_area(struct request *r, const struct scratch_area_in *in, struct scratch_area_out *out)
{
    uint32_t dir, free = 0;
    TRY(tasks_find_directory(in->path, &dir));
    if (memfs.nodes[dir].area)
        return E_EXISTS;
    while (areas[free].refs)
        free++;
    ASSERT(free <= area_end && free < 2 * memfs.node_limit);
    if (free == area_end)
        area_end++;
    areas[free] = (struct area){.is_layer = in->is_layer,
                                .limit_pages = pages_for(smaller(in->limit_bytes, INT64_MAX)),
                                .reserved_pages = in->reserved_bytes / PAGE_BYTES};
    memfs.nodes[dir].area = area_hold(&areas[free]);
    return E_OK;
}

static err_t serve_nominal(struct request *r, const struct scratch_nominal_in *in, struct scratch_nominal_out *out)
{
    uint32_t dir;
    TRY(tasks_find_directory(in->path, &dir));
    struct area *area = memfs.nodes[dir].area;
    if (!area || !area->is_layer)
        return E_INVALID;
    area->has_nominal_owners = true;
    return E_OK;
}

static err_t serve_soften(struct request *r, const struct scratch_soften_in *in, struct scratch_soften_out *out)
{
    uint32_t dir;
    TRY(tasks_find_directory(in->path, &dir));
    struct area *area = memfs.nodes[dir].area;
    if (!area || !area->limit_pages)
        return E_INVALID;
    area->minimum_pages = area->limit_pages;
    area->limit_pages = 0;
    return E_OK;
}

static err_t serve_lasting(struct request *r, const struct scratch_lasting_in *in, struct scratch_lasting_out *out)
{
    uint32_t dir;
    TRY(tasks_find_directory(in->path, &dir));
    if (!memfs.nodes[dir].area)
        return E_INVALID;
    memfs.nodes[dir].area->is_lasting = true;
    return E_OK;
}

void area_note_writer(const struct request *r, const struct memfs_node *node)
{
    struct area *layer = node->area;
    if (!layer->is_layer || layer->joined)
        return;
    const struct sys_result share = os_control(r->reply, OP_REPLY_SHARE, 0, 0, 0, 0);
    for (struct area *task = areas; !share.err && !layer->joined && task < areas + area_end; task++) {
        if (!task->refs || !task->share || task->share != share.value)
            continue;
        task->memory_pages += layer->memory_pages;
        task->spilled_pages += layer->spilled_pages;
        task->blocks += layer->blocks;
        layer->joined = area_hold(task);
    }
}

uint64_t area_pages_left(const struct memfs_node *node)
{
    const struct area *area = area_account(node->area);
    return area->limit_pages ? excess(area->limit_pages, area->memory_pages + area->spilled_pages) : UINT64_MAX;
}

err_t area_blocks_left(const struct memfs_node *node, uint64_t *count_out)
{
    const struct area *area = area_account(node->area);
    const err_t err = disks_free_blocks(count_out);
    if (area->limit_pages)
        return err;
    const uint64_t by_share = excess((*count_out + blocks.used - blocks.borrowed) / DISK_SHARE, area->blocks);
    const uint64_t by_minimum = (excess(area->minimum_pages, area->spilled_pages) + BLOCK_PAGES - 1) / BLOCK_PAGES;
    *count_out = smaller(*count_out, by_share > by_minimum ? by_share : by_minimum);
    return err;
}

static bool memory_is_low(uint64_t file_pages)
{
    static uint64_t ample_at = UINT64_MAX;
    struct system_info system;
    if (file_pages / RECHECK_PAGES == ample_at)
        return false;
    if (os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_INFO, (uint64_t)&system, 0, 0, 0).err ||
        system.free_bytes / PAGE_BYTES < ram_pages / MEMORY_SHARE)
        return true;
    ample_at = file_pages / RECHECK_PAGES;
    return false;
}

static uint64_t pages_of_files(void)
{
    return (uint64_t)page_pool.used + memfs.memory_pages;
}

static bool has_shares(const struct memfs_node *node, uint32_t shares)
{
    const struct area *area = area_account(node->area);
    return area->reserved_pages ? area->memory_pages >= shares * area->reserved_pages / MEMORY_SHARE
                                : pages_of_files() >= shares * ram_pages / MEMORY_SHARE;
}

bool area_wants_disk(const struct memfs_node *node)
{
    return has_shares(node, 1) || memory_is_low(pages_of_files());
}

bool area_is_crowded(const struct memfs_node *node)
{
    return has_shares(node, 2);
}

err_t spill_space(const struct memfs_node *node, struct names_space_out *space)
{
    const struct area *area = area_account(node->area);
    uint64_t left;
    const err_t err = area_blocks_left(node, &left);
    space->total_bytes += (left + area->blocks) * BLOCK_BYTES;
    space->free_bytes += left * BLOCK_BYTES;
    if (area->limit_pages) {
        space->total_bytes = smaller(space->total_bytes, area->limit_pages * PAGE_BYTES);
        space->free_bytes = smaller(space->free_bytes, area_pages_left(node) * PAGE_BYTES);
    }
    return err;
}

static err_t serve_spilled(struct request *r, const struct scratch_spilled_in *in, struct scratch_spilled_out *out)
{
    out->bytes = in->id < memfs.next_new ? (uint64_t)memfs.nodes[in->id].spilled_pages * PAGE_BYTES : 0;
    return E_OK;
}

static err_t serve_capacity(struct request *r, const struct scratch_capacity_in *in, struct scratch_capacity_out *out)
{
    uint64_t free_blocks;
    if (disks_find() == E_AGAIN || disks_free_blocks(&free_blocks) == E_AGAIN)
        return E_AGAIN;
    out->in_memory = disks_find() == E_NO_DEVICE;
    out->bytes = out->in_memory ? memory_free_bytes(MEMFS_ROOT) : free_blocks * BLOCK_BYTES;
    for (const struct area *area = areas; area < areas + area_end; area++) {
        const uint64_t pages = out->in_memory ? area->memory_pages : area->spilled_pages;
        if (area->refs && !area->joined)
            out->bytes += (area->limit_pages ? pages : smaller(pages, area->minimum_pages)) * PAGE_BYTES;
    }
    return E_OK;
}

static err_t serve_refused(struct request *r, const struct scratch_refused_in *in, struct scratch_refused_out *out)
{
    out->shortage = disk_errors_shortage(in->share);
    return E_OK;
}

static const struct scratch_server scratch_handlers = {.area = spill_make_area,
                                                       .begin = tasks_begin,
                                                       .end = tasks_end,
                                                       .nominal = serve_nominal,
                                                       .soften = serve_soften,
                                                       .lasting = serve_lasting,
                                                       .spilled = serve_spilled,
                                                       .next = disk_queue_next,
                                                       .done = disk_queue_done,
                                                       .held = disk_queue_held,
                                                       .waits = parked_waits,
                                                       .fault = page_caches_fault,
                                                       .refused = serve_refused,
                                                       .capacity = serve_capacity};

err_t spill_dispatch(const void *handlers, struct request *r)
{
    const struct service inner = SCRATCH_SERVED_BY(&scratch_handlers);
    if (r->badge || r->remote)
        return E_ACCESS;
    return tree_dispatch(&inner, r);
}
