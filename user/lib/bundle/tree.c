#include <bundle/tree.h>

#include <string.h>

err_t bundle_tree_init(struct bundle_tree *fs, const void *base, uint64_t bytes)
{
    const struct bundle_header *header = base;
    if (bytes < sizeof *header || memcmp(header->magic, BUNDLE_MAGIC, sizeof header->magic) != 0)
        return E_CORRUPT;
    uint64_t table_bytes = (uint64_t)header->part_count * sizeof(struct bundle_part);
    if (header->part_count > BUNDLE_TABLE_MAX || header->table_offset > bytes ||
        table_bytes > bytes - header->table_offset)
        return E_CORRUPT;
    *fs = (struct bundle_tree){base, bytes, (const void *)((const uint8_t *)base + header->table_offset),
                               .count = header->part_count};
    for (uint32_t i = 0; i < fs->count; i++) {
        const struct bundle_part *part = &fs->parts[i];
        if (part->name[BUNDLE_NAME_MAX - 1] != 0 || part->offset > bytes || part->bytes > bytes - part->offset)
            return E_CORRUPT;
    }
    return E_OK;
}

const void *bundle_tree_bytes(const struct bundle_tree *fs, const struct bundle_part *part)
{
    return fs->base + part->offset;
}

static bool ends_step(const struct bundle_part *part, size_t bytes)
{
    return part->name[bytes] == '/' || !part->name[bytes];
}

/* ---- the index: a slot is zero, or has a part and the length of the beginning of its name that is the key ---- */

#define LENGTH_BITS 8u
_Static_assert(BUNDLE_NAME_MAX <= 1u << LENGTH_BITS && BUNDLE_TABLE_MAX <= 1u << (32 - LENGTH_BITS), "a slot");

/* The key's slot, or the empty one where it belongs. */
static uint32_t *slot_of(const struct bundle_tree *fs, const char *name, size_t bytes)
{
    uint32_t hash = 2166136261u; /* FNV-1a */
    for (size_t i = 0; i < bytes; i++)
        hash = (hash ^ (uint8_t)name[i]) * 16777619u;
    for (size_t at = hash % fs->slot_count;; at = (at + 1) % fs->slot_count) {
        const uint32_t slot = fs->slots[at];
        if (!slot || ((uint8_t)slot == bytes && memcmp(fs->parts[slot >> LENGTH_BITS].name, name, bytes) == 0))
            return &fs->slots[at];
    }
}

/* More than half of the slots stay empty. Only a directory that a part shares with the one before it is counted once.
 */
static size_t count_slots(const struct bundle_tree *fs)
{
    size_t keys = 0;
    const char *before = "";
    for (const struct bundle_part *part = fs->parts; part < fs->parts + fs->count; before = part++->name)
        for (size_t bytes = 1; part->name[bytes - 1]; bytes++)
            if (ends_step(part, bytes) && strncmp(part->name, before, bytes + 1) != 0)
                keys++;
    return 2 * keys + 1;
}

size_t bundle_tree_index_bytes(const struct bundle_tree *fs)
{
    return count_slots(fs) * sizeof *fs->slots;
}

void bundle_tree_index(struct bundle_tree *fs, uint32_t *slots)
{
    fs->slots = slots;
    fs->slot_count = count_slots(fs);
    for (uint32_t i = fs->count; i-- > 0;) { /* so that a directory's first part remains */
        const struct bundle_part *part = &fs->parts[i];
        for (uint32_t bytes = 1; part->kind == BUNDLE_FILE && part->name[bytes - 1]; bytes++)
            if (ends_step(part, bytes))
                *slot_of(fs, part->name, bytes) = i << LENGTH_BITS | bytes;
    }
}

/* ---- searches ---- */

const struct bundle_part *bundle_tree_first(const struct bundle_tree *fs, const char *name, size_t bytes)
{
    if (!bytes || bytes >= BUNDLE_NAME_MAX)
        return NULL;
    if (fs->slots) {
        const uint32_t slot = *slot_of(fs, name, bytes);
        return slot ? &fs->parts[slot >> LENGTH_BITS] : NULL;
    }
    /* Most names begin alike, so this looks at their ends first. */
    for (const struct bundle_part *part = fs->parts; part < fs->parts + fs->count; part++)
        if (part->name[bytes - 1] == name[bytes - 1] && ends_step(part, bytes) && part->kind == BUNDLE_FILE &&
            memcmp(part->name, name, bytes) == 0)
            return part;
    return NULL;
}

const struct bundle_part *bundle_tree_find(const struct bundle_tree *fs, const char *path)
{
    if (!path[0])
        return NULL;
    const size_t bytes = strlen(path + 1);
    const struct bundle_part *part = bundle_tree_first(fs, path + 1, bytes);
    return part && !part->name[bytes] ? part : NULL;
}

/* What follows "dir/" in the part's name; NULL if it does not lie in that directory. */
static const char *name_inside(const struct bundle_part *part, const char *path)
{
    size_t n = strlen(path + 1);
    if (part->kind != BUNDLE_FILE)
        return NULL;
    if (n == 0)
        return part->name;
    return strncmp(part->name, path + 1, n) == 0 && part->name[n] == '/' ? part->name + n + 1 : NULL;
}

uint64_t bundle_tree_inode(const struct bundle_tree *fs, const char *path)
{
    const size_t length = strlen(path);
    const struct bundle_part *part = bundle_tree_first(fs, path + 1, length - 1);
    if (!part)
        return 2ull << 32;
    const uint64_t index = (uint64_t)(part - fs->parts);
    if (!part->name[length - 1])
        return (1ull << 32) + index;
    return (2ull << 32) + length * BUNDLE_TABLE_MAX + index; /* a directory: by the first part in it, and its depth */
}

static size_t first_part(const char *name)
{
    size_t n = 0;
    while (name[n] && name[n] != '/')
        n++;
    return n;
}

/* `end` is in the part's name, behind that of a directory. */
static bool is_first_below(const struct bundle_tree *fs, const struct bundle_part *part, const char *end)
{
    return bundle_tree_first(fs, part->name, (size_t)(end - part->name)) == part;
}

bool bundle_tree_entry(const struct bundle_tree *fs, const char *path, uint64_t *position,
                       struct bundle_tree_entry *out)
{
    for (; *position < fs->count; ++*position) {
        uint32_t i = (uint32_t)*position;
        const char *name = name_inside(&fs->parts[i], path);
        size_t bytes = name ? first_part(name) : 0;
        if (bytes == 0 || (name[bytes] == '/' && !is_first_below(fs, &fs->parts[i], name + bytes)))
            continue;
        memcpy(out->name, name, bytes);
        out->name[bytes] = 0;
        out->directory = name[bytes] == '/';
        ++*position;
        return true;
    }
    return false;
}
