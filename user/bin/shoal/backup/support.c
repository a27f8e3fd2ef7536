#include "support.h"

#include <control/storage.h>
#include <shoal/fd.h>
#include <unistd.h>

#define PROGRESS_MS 10000

struct progress progress;

static void *allocated(void *memory)
{
    if (!memory)
        DIE("out of memory");
    return memory;
}

static void *reserve(struct bytes *b, size_t count)
{
    if (!b->at || count > b->capacity - b->count) {
        b->capacity = 2 * b->count + count + 1;
        b->at = allocated(count < SIZE_MAX / 4 ? realloc(b->at, b->capacity) : NULL);
    }
    b->count += count;
    return b->at + b->count - count;
}

void *bytes_extend(struct bytes *b, size_t count)
{
    return memset(reserve(b, count), 0, count);
}

void bytes_add(struct bytes *b, const void *at, size_t count)
{
    if (count)
        memcpy(reserve(b, count), at, count);
}

struct item *item_find(const struct hash_table *t, uint64_t number)
{
    return HASH_ITEM(hash_find(t, number), struct item, link);
}

void item_set(struct hash_table *t, uint64_t number, const void *at, size_t bytes)
{
    struct item *item = allocated(malloc(sizeof *item + bytes));
    item->bytes = bytes;
    memcpy(item->at, at, bytes);
    (void)item_remove(t, number);
    if (t->count == t->bucket_count)
        free(hash_resize(t, allocated(calloc(2 * t->count + 61, sizeof(struct hash_link *))), 2 * t->count + 61));
    hash_insert(t, &item->link, number);
}

bool item_remove(struct hash_table *t, uint64_t number)
{
    struct item *item = item_find(t, number);
    if (!item)
        return false;
    hash_remove(t, &item->link);
    free(item);
    return true;
}

void progress_show(void)
{
    static uint64_t due;
    if (progress.is_quiet || shoal_in_ms(0) < due)
        return;
    if (due)
        fprintf(stderr, "%s: %llu files, %s so far\n", command_name(), (unsigned long long)progress.files,
                size_text(progress.bytes));
    due = shoal_in_ms(PROGRESS_MS);
}

void gap_report(enum gap gap, const char *path)
{
    static const char *const texts[GAP_KINDS] = {
        [GAP_INODE] = "it was unreadable, and is not in this backup",
        [GAP_ENTRIES] = "some of its entries were unreadable, and are not in this backup",
        [GAP_DATA] = "some of its data was unreadable, and is zeros in this backup"};
    progress.gaps++;
    fprintf(stderr, "%s: %s: %s\n", command_name(), path, texts[gap]);
}

int fail_for_gaps(const char *outcome)
{
    return fail("the backup is incomplete: %llu %s unreadable. %s", (unsigned long long)progress.gaps,
                progress.gaps == 1 ? "file was" : "files were", outcome);
}

handle_t data_server(void)
{
    static handle_t server;
    if (!server && shoal_data_service(&server) != E_OK)
        DIE("the file server is not running; see `service`");
    return server;
}

static const char *explain(err_t err)
{
    switch (err) {
    case E_NO_RIGHT:
        return "it needs the permission `admin`";
    case E_NOT_SUPPORTED:
        return "it needs format level 6; run `upgrade finalize` first";
    case E_FULL:
        return "/data is full";
    case E_NO_ENTRY:
        return "it or its snapshot was removed meanwhile";
    default:
        return control_storage_error_text(err);
    }
}

void data_require(err_t err, const char *action, const char *subject)
{
    if (err)
        DIE("cannot %s %.1024s: %s", action, subject, explain(err));
}

/* A store counts as failed for one unreadable inode. It is still mounted then, and serves the others. */
bool data_is_available(void)
{
    static struct control_storage storage;
    struct node_set absent = {0};
    if (control_storage_read(control(), &storage) != E_OK)
        return false;
    for (const struct fs_store_row *row = storage.stores; row < storage.stores + storage.status.store_count; row++)
        if (row->state == FS_STORE_DOWN || row->state == FS_STORE_LOST ||
            (row->state == FS_STORE_FAILED && !row->total_bytes))
            node_set_add(&absent, row->node);
    return storage.status.health != FS_UNAVAILABLE || 2 * node_set_count(&absent) < storage.status.replicas;
}

struct os_memory *data_block(struct os_memory *block)
{
    if (!block->at && os_memory_create(BLOCK_BYTES, 0, block) != E_OK)
        DIE("out of memory");
    return block;
}

err_t data_visit(struct listing l, void (*visit)(const struct transfer_entry *, void *), void *context)
{
    static struct os_memory block;
    uint64_t position = 0;
    do {
        struct bytes entries = {0};
        uint32_t count;
        const err_t err = transfer_list(DATA_CALL, l.snapshot, l.base, l.directory, position, l.only_added,
                                        shoal_cluster(), data_block(&block)->handle, 0, BLOCK_BYTES, &position, &count);
        if (err)
            return err;
        bytes_add(&entries, block.at, count);
        for (size_t at = 0; at < entries.count; at += transfer_entry_bytes((const void *)(entries.at + at)))
            visit((const void *)(entries.at + at), context);
        free(entries.at);
        progress_show();
    } while (position);
    return E_OK;
}

bool entry_is_named(const struct transfer_entry *e, const char *name)
{
    return e->name_bytes == strlen(name) && memcmp(transfer_name(e), name, e->name_bytes) == 0;
}
