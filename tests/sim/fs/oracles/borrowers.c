/* What libc and the handlers of server/requests/serve_lending.c do together. The probes call this with world.lends,
 * so the oracles judge the answers that come from grants. */
#include "files/lending/lending.h"
#include "oracles.h"

#define ROLES 8u

struct table_grant {
    uint64_t incarnation; /* of the server, with which its caches end */
    uint32_t user;
    uint64_t ticket, buckets;
};

static struct table_grant *table_of(const struct fs *fs, uint32_t user)
{
    static struct table_grant tables[MACHINES_MAX + 1][ROLES];
    struct table_grant *t = &tables[machine_of(fs->node)][user % ROLES];
    if (t->incarnation != fs->incarnation || t->user != user)
        *t = (struct table_grant){.incarnation = fs->incarnation, .user = user};
    return t;
}

static bool has_table(const struct caller *caller, const char *path)
{
    return world.lends && caller->start == VFS_ROOT && !caller->follows && !caller->ids && *path &&
           strlen(path) <= LOOKUP_PATH_BYTES;
}

bool borrower_looks_up(struct fs *fs, const struct caller *caller, const char *path, struct file_attributes *attributes)
{
    struct lookup_bucket bucket;
    const size_t bytes = strlen(path);
    const struct table_grant *t = table_of(fs, caller->user);
    if (!has_table(caller, path) || !t->ticket ||
        read_lent(fs, t->ticket, lookup_hash(path, bytes) % t->buckets * sizeof bucket, &bucket, sizeof bucket))
        return false;
    const uint32_t index = lookup_bucket_find(&bucket, path, bytes);
    if (index == LOOKUP_BUCKET_ENTRIES || host_now() >= bucket.entries[index].until_ns)
        return false;
    *attributes = bucket.entries[index].found.attributes;
    world.lent_lookups++;
    return true;
}

/* Each request counts twice, so that tables fill at once. */
void borrower_has_asked(struct fs *fs, const struct caller *caller, const char *path)
{
    if (!has_table(caller, path))
        return;
    (void)lookups_wants(&fs->lending->lookups, caller->user, path, strlen(path));
    lent_paths_note(fs, caller->user, path, path);
    struct table_grant *t = table_of(fs, caller->user);
    t->ticket = lent_paths_grant(fs, caller->user, HANDLE_NONE, &t->buckets);
}

uint64_t borrower_finds(struct fs *fs, const struct caller *caller, const char *path)
{
    return has_table(caller, path) ? lent_paths_file(fs, caller->user, path) : 0;
}

bool borrower_reads(struct opener *o, struct observed_opener *observed, uint64_t offset, void *to, uint32_t bytes,
                    uint32_t *count)
{
    const uint64_t size = observed->lent_attributes.bytes, first = smaller(offset, size);
    *count = (uint32_t)smaller(bytes, size - first);
    if (!world.lends || offset == FILE_OFFSET_OWN || read_lent(o->file->fs, observed->ticket, first, to, *count))
        return false;
    world.lent_reads++;
    return true;
}

void borrower_asks(struct opener *o, struct observed_opener *observed)
{
    if (world.lends)
        observed->ticket = lent_files_grant(o, HANDLE_NONE, &observed->lent_attributes);
}
