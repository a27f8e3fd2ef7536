/* What lent paths and lent files share. lending.h has the rules. */
#include "files/lending/lending.h"
#include "files/history/frozen.h"

void lending_start(struct fs *fs)
{
    struct lending *lending = fs->lending;
    lending->lookups = (struct lookups){.resize = host_resize, .memory_bytes = host_memory_bytes()};
    lookups_start(&lending->lookups);
    list_init(&lending->files_by_use);
    list_init(&lending->granted_files);
}

void lending_withdraw(struct fs *fs, uint64_t id)
{
    lookups_withdraw(&fs->lending->lookups, id);
    lent_files_recall(fs, id);
}

void lending_withdraw_all(struct fs *fs)
{
    lookups_withdraw_all(&fs->lending->lookups);
    lent_files_recall_all(fs);
}

static bool is_in_use(const struct file *file)
{
    return file->uses.bytes || file->commit_at || file->blocks.bytes || file->mapping || file->locks.bytes;
}

bool lending_allows(struct fs *fs, const struct value *value)
{
    const struct file *file = file_find(fs, value->id);
    return !id_is_alias(value->id) && !(file && is_in_use(file)) && leases_confirm(fs, value);
}

/* A further grantor's lifetime may end before the grants that the tables have. */
struct grant_deadline lending_rely_on(struct fs *fs, const struct value *value)
{
    const size_t before = fs->held->relied.bytes;
    const struct grant_deadline end = leases_rely_on(fs, value);
    if (fs->held->relied.bytes != before)
        lookups_recall_all(&fs->lending->lookups);
    return end;
}
