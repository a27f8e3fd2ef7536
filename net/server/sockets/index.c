/* The buckets of a large index exceed the heap's largest block, so they are pages of their own. */
#include "index.h"

#include <os/memory.h>
#include <os/startup.h>
#include <os/syscall.h>

static void grow(struct index *index)
{
    const size_t count = index->table.bucket_count, bytes = count * sizeof(void *);
    void *buckets;
    if (os_pages(2 * bytes, &buckets) != E_OK)
        return;
    if (os_pages_commit(buckets, 2 * bytes) != E_OK) {
        os_vm_unmap(os_process(), (uint64_t)buckets, 2 * bytes);
        return;
    }
    struct hash_link **old = hash_resize(&index->table, buckets, 2 * count);
    if (old != index->first_buckets)
        os_vm_unmap(os_process(), (uint64_t)old, bytes);
}

void index_insert(struct index *index, struct hash_link *link, uint64_t hash)
{
    if (!index->table.buckets)
        index->table = (struct hash_table){.buckets = index->first_buckets, .bucket_count = INDEX_FIRST_BUCKETS};
    if (index->table.count >= 2 * index->table.bucket_count)
        grow(index);
    hash_insert(&index->table, link, hash);
}
