/* Finds the structures of store format 2 on a simulated disk, so that faults can be aimed at each. */
#include "sim.h"
#include "store/format2/format2.h"

struct search {
    const uint8_t *disk;
    enum structure wanted;
    struct array *found;
};

static void add(const struct search *search, enum structure kind, struct place place)
{
    if (kind == search->wanted)
        array_add(search->found, SLICE_OF(place));
}

static void search_page(const struct search *search, enum table table, uint32_t height, struct child child)
{
    const uint8_t *page = NULL;
    for (uint32_t copy = 0; copy < COPIES; copy++)
        if (checksum((struct slice){search->disk + child.blocks[copy] * BLOCK_BYTES, BLOCK_BYTES}, 0) == child.checksum)
            page = search->disk + child.blocks[copy] * BLOCK_BYTES;
    if (!page)
        return;
    struct slice cells = {page + sizeof(uint16_t), *(const uint16_t *)page};
    enum structure kind = CHUNK_PAGE;
    if (height > 1)
        kind = INNER_PAGE;
    else if (table == TABLE_REGISTERS)
        kind = REGISTER_PAGE;
    add(search, kind, (struct place){{child.blocks[0], child.blocks[1]}, ((const struct cell *)cells.at)->id});
    EACH_CELL(cell, cells)
    {
        const struct body *body = (const void *)(cell->payload + head_bytes(table));
        if (cell->kind == CELL_CHILD)
            search_page(search, table, height - 1, *(const struct child *)cell->payload);
        else if (cell_has_blocks(cell) && body->bytes > cell_tail_bytes(table, cell))
            add(search, table == TABLE_CHUNKS ? CHUNK_BODY : REGISTER_BODY,
                (struct place){{body->extents[0].first}, cell->id});
        if (cell->kind == CELL_SHARED) {
            const struct shared_tail *tail = (const void *)((const char *)cell + cell_bytes_before_tail(table, cell));
            add(search, TAILS, (struct place){{tail->blocks[0]}, cell->id});
        }
    }
}

size_t find_structures(uint32_t node, enum structure kind, struct array *places)
{
    const struct search search = {world.nodes[node].disk.medium, kind, places};
    const struct superblock2 *super = (const void *)search.disk;
    places->bytes = 0;
    const struct superblock2 *second = (const void *)(search.disk + BLOCK_BYTES);
    if (!superblock_is_valid(super, sizeof *super) ||
        (superblock_is_valid(second, sizeof *second) && second->checkpoint > super->checkpoint))
        super = second;
    if (!superblock_is_valid(super, sizeof *super))
        return 0;
    add(&search, SUPERBLOCK, (struct place){{0, 1}, 0});
    add(&search, BITMAP, (struct place){{super->bitmap_first + super->checkpoint % COPIES}, 0});
    for (uint64_t block = 0; block < super->log_blocks; block++) {
        const uint8_t *group = search.disk + (super->log_first[0] + block) * BLOCK_BYTES;
        uint32_t bytes = ((const uint32_t *)group)[3]; /* see log.c */
        if (bytes > sizeof(uint64_t) && bytes <= super->log_blocks * BLOCK_BYTES &&
            *(const uint64_t *)group == checksum(slice_from((struct slice){group, bytes}, 8), super->salt))
            add(&search, LOG_GROUP, (struct place){{super->log_first[0] + block, super->log_first[1] + block}, 0});
    }
    for (enum table table = 0; table < TABLE_COUNT; table++)
        if (super->trees[table].height)
            search_page(&search, table, super->trees[table].height, super->trees[table].root);
    return places->bytes / sizeof(struct place);
}

bool pick_structure(uint32_t node, enum structure kind, struct place *place)
{
    struct array places = {0};
    size_t count = find_structures(node, kind, &places);
    if (count)
        *place = ((const struct place *)places.at)[below(count)];
    array_free(&places);
    return count > 0;
}

void destroy_structure(uint32_t node, struct place place)
{
    damage_block(node, place.blocks[0], SECTOR_GARBLED);
    if (place.blocks[1])
        damage_block(node, place.blocks[1], SECTOR_GARBLED);
}
