/* The files of areas that a mapping has had in memory. Once they have no users, they leave a crowded area's memory for
 * blocks: before that area maps another file, and at a timer. */
#include "blocks.h"
#include "memory/memory.h"

#include <base/compare.h>
#include <os/memory.h>
#include <os/service.h>

#define LOOKS_PER_MAPPING 16u
#define RECENT_ENTRIES    1024u /* of all areas */

static uint32_t *listed, count; /* nodes. An entry is stale unless the node's `mapped_entry` is its index plus 1 */
static bool awaits_disk;

static struct memfs_node *node_at(uint32_t i)
{
    struct memfs_node *node = &memfs.nodes[listed[i]];
    return node->mapped_entry == i + 1 ? node : NULL;
}

static void unlist(uint32_t i)
{
    count--;
    struct memfs_node *node = node_at(i), *last = node_at(count);
    listed[i] = listed[count];
    if (last)
        last->mapped_entry = i + 1;
    if (node)
        node->mapped_entry = 0;
}

void mapped_note(struct memfs_node *node)
{
    if (node->mapped_entry || count == names.memories_max ||
        (!listed && os_pages(names.memories_max * sizeof *listed, (void **)&listed)))
        return;
    listed[count++] = node->content;
    node->mapped_entry = count;
    names_alarm_by(os_deadline_ms(REVIEW_MS));
}

/* A file's blocks and its pages both count toward the area's limit until the file has left memory. */
static err_t spill_if_unused(struct memfs_node *node)
{
    uint64_t blocks_left;
    if (!node->memory || !(node->covered || area_is_crowded(node)) || mapping_is_in_use(node))
        return E_OK;
    err_t err = area_blocks_left(node, &blocks_left);
    if (!err && !node->covered && smaller(blocks_left * BLOCK_PAGES, area_pages_left(node)) / 2 < node->memory_pages)
        return E_FULL;
    if (!err)
        err = spill_cover(node);
    if (err)
        return err;
    mapping_note_stores(node);
    mapping_ops.close(node);
    return E_OK;
}

/* Stores allocate pages without a request, and the job server has them counted only every few seconds. */
static void charge_recent(const struct area *account)
{
    for (uint32_t i = count, looks = 0; i > excess(count, RECENT_ENTRIES) && looks < LOOKS_PER_MAPPING; i--) {
        struct memfs_node *node = node_at(i - 1);
        if (!node || !node->memory || area_account(node->area) != account)
            continue;
        looks++;
        if (node->shared)
            mapping_charge(node);
    }
}

err_t mapped_make_way(struct memfs_node *wanted)
{
    static uint32_t hand;
    charge_recent(area_account(wanted->area));
    if (wanted->mapped_entry)
        unlist(wanted->mapped_entry - 1);
    for (uint32_t i = 0, looks = 0; i < count && looks < LOOKS_PER_MAPPING && area_is_crowded(wanted); i++, hand++) {
        hand %= count;
        struct memfs_node *node = node_at(hand);
        if (!node || !node->memory || area_account(node->area) != area_account(wanted->area))
            continue;
        looks++;
        if (spill_if_unused(node) == E_AGAIN)
            return E_AGAIN;
    }
    return E_OK;
}

static void sweep(void)
{
    awaits_disk = false;
    for (uint32_t i = count; !awaits_disk && i-- > 0;) {
        struct memfs_node *node = node_at(i);
        awaits_disk = node && spill_if_unused(node) == E_AGAIN;
        if (!node || !node->memory)
            unlist(i);
    }
}

void mapped_continue(void)
{
    if (awaits_disk && blocks.dirty <= blocks.dirty_max * 3 / 4)
        sweep();
}

void mapped_review(void)
{
    static uint64_t due_at;
    if (count && os_deadline_ms(0) >= due_at) {
        due_at = os_deadline_ms(REVIEW_MS);
        sweep();
    }
    if (count)
        names_alarm_by(due_at);
}
