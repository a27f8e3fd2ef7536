/* A hash table that grows with its items. Without the memory for that, it only becomes slower. */
#pragma once

#include <base/hash_table.h>

#define INDEX_FIRST_BUCKETS 256u

/* All zero is an empty one. Find and remove with the functions of `table`. */
struct index {
    struct hash_table table;
    struct hash_link *first_buckets[INDEX_FIRST_BUCKETS];
};

void index_insert(struct index *index, struct hash_link *link, uint64_t hash);

/* For other tables of pointers. Returns twice as many zeroed buckets, or NULL if they are not needed or not available.
 */
void *index_larger_buckets(size_t bucket_count, size_t item_count);
void index_free_buckets(void *buckets, size_t bucket_count);
