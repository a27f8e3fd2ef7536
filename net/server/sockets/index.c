/* The buckets of a large index exceed the heap's largest block, so they are pages of their own. */
#include "index.h"

#include <os/memory.h>
#include <os/startup.h>
#include <os/syscall.h>

void *index_larger_buckets(size_t bucket_count, size_t item_count)
{
    const size_t bytes = 2 * bucket_count * sizeof(void *);
    void *buckets;
    if (item_count < 2 * bucket_count || os_pages(bytes, &buckets) != E_OK)
        return NULL;
    if (os_pages_commit(buckets, bytes) == E_OK)
        return buckets;
    index_free_buckets(buckets, 2 * bucket_count);
    return NULL;
}

void index_free_buckets(void *buckets, size_t bucket_count)
{
    os_vm_unmap(os_process(), (uint64_t)buckets, bucket_count * sizeof(void *));
}

static void grow(struct index *index)
{
    const size_t count = index->table.bucket_count;
    void *buckets = index_larger_buckets(count, index->table.count);
    if (!buckets)
        return;
    struct hash_link **old = hash_resize(&index->table, buckets, 2 * count);
    if (old != index->first_buckets)
        index_free_buckets(old, count);
}

void index_insert(struct index *index, struct hash_link *link, uint64_t hash)
{
    if (!index->table.buckets)
        index->table = (struct hash_table){.buckets = index->first_buckets, .bucket_count = INDEX_FIRST_BUCKETS};
    grow(index);
    hash_insert(&index->table, link, hash);
}
