#include <base/compare.h>
#include <string.h>
#include <vfs/lookups.h>

#define MEMORY_SHARE 32u /* for a table whose pages are all in use */
#define BYTES_MIN    (1u << 20)
#define BYTES_MAX    (32u << 20)

struct page {
    struct lookup_bucket buckets[PAGE_BYTES / sizeof(struct lookup_bucket)];
};

err_t lookup_table_create(uint64_t memory_bytes, struct lookup_table *table_out)
{
    const uint64_t bytes = larger(smaller(memory_bytes / MEMORY_SHARE, BYTES_MAX), BYTES_MIN) & -(uint64_t)PAGE_BYTES;
    table_out->buckets = (uint32_t)(bytes / sizeof(struct lookup_bucket));
    return vfs_cache_create(bytes, &table_out->cache);
}

static uint64_t offset_of(const struct lookup_table *table, const char *path, size_t path_bytes)
{
    ASSERT(path_bytes > 0 && path_bytes <= LOOKUP_PATH_BYTES);
    return lookup_hash(path, path_bytes) % table->buckets * sizeof(struct lookup_bucket);
}

void lookup_table_put(const struct lookup_table *table, const struct lookup_entry *entry)
{
    struct page page;
    const uint64_t at = offset_of(table, entry->path, entry->path_bytes), start = at - at % PAGE_BYTES;
    struct lookup_bucket *bucket = &page.buckets[at % PAGE_BYTES / sizeof *bucket];
    if (!vfs_cache_read(table->cache, start, &page, sizeof page))
        memset(&page, 0, sizeof page);
    uint32_t replaced = lookup_bucket_find(bucket, entry->path, entry->path_bytes);
    if (replaced == LOOKUP_BUCKET_ENTRIES)
        replaced = (uint32_t)smaller(lookup_bucket_find(bucket, "", 0), LOOKUP_BUCKET_ENTRIES - 1);
    memmove(bucket->entries + 1, bucket->entries, replaced * sizeof *entry);
    bucket->entries[0] = *entry;
    vfs_cache_supply(table->cache, start, &page, sizeof page);
}

void lookup_table_remove(const struct lookup_table *table, const char *path, size_t path_bytes)
{
    struct page page;
    const uint64_t at = offset_of(table, path, path_bytes), start = at - at % PAGE_BYTES;
    struct lookup_bucket *bucket = &page.buckets[at % PAGE_BYTES / sizeof *bucket];
    if (!vfs_cache_read(table->cache, start, &page, sizeof page))
        return;
    const uint32_t index = lookup_bucket_find(bucket, path, path_bytes);
    if (index == LOOKUP_BUCKET_ENTRIES)
        return;
    bucket->entries[index] = (struct lookup_entry){0};
    vfs_cache_supply(table->cache, start, &page, sizeof page);
}
