/* What /data keeps in registers and in its roster: any bytes are rejected, or decoded within their bounds. */
#include "files/contents/patch.h"
#include "files/names/birth.h"
#include "files/names/directory.h"
#include "fuzz.h"

static bool lies_within(struct slice part, struct slice whole)
{
    const uint8_t *first = part.at, *start = whole.at;
    return !part.bytes || (first >= start && first + part.bytes <= start + whole.bytes);
}

static void try_roster(struct slice bytes)
{
    struct roster *roster = roster_decode(bytes);
    if (!roster)
        return;
    struct buffer *again = roster_encode(roster);
    MUST(again->bytes == bytes.bytes);
    for (uint64_t id = 1; id < 8; id++)
        MUST(roster_place(roster, id).count <= PAXOS_ACCEPTORS_MAX);
    buffer_drop(again);
    release(roster);
}

static void try_patches(struct slice patches)
{
    uint8_t window[512] = {0};
    struct slice rest = patches, data;
    for (uint64_t offset; patches_next(&rest, &offset, &data);) {
        MUST(lies_within(data, patches));
        patches_apply(patches, offset - offset % sizeof window, window, sizeof window);
    }
}

/* A lookup that needs no other register. */
static void try_directory(struct inode *directory)
{
    struct slot slot;
    birth_inode(directory);
    if (!directory->fields.children && directory_find(NULL, directory, (struct slice){"name", 4}, &slot) == E_OK)
        MUST(!slot.entry || lies_within((struct slice){slot.entry->name, slot.entry->name_bytes}, directory->data));
}

static void try_inode(struct slice bytes)
{
    struct value value = {.id = 100, .payload = bytes};
    struct inode inode, again;
    if (inode_decode(&value, &inode) != E_OK)
        return;
    for (size_t i = 0; i < sizeof inode.parts / sizeof *inode.parts; i++)
        MUST(lies_within(inode.parts[i], bytes));
    inode_attributes(&inode);
    inode_find_link(&inode, 1);
    try_patches(inode.patches);
    try_directory(&inode);
    struct buffer *encoded = inode_encode(&inode);
    value.payload = buffer_slice(encoded);
    MUST(inode_decode(&value, &again) == E_OK && memcmp(&again.fields, &inode.fields, sizeof inode.fields) == 0);
    buffer_drop(encoded);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct slice input = {data, bytes};
    struct paxos_history history;
    if (paxos_history_decode(&history, data, bytes))
        MUST(paxos_history_bytes(&history) <= bytes);
    try_roster(input);
    try_inode(input);
    return 0;
}
