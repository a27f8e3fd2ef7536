/* Looks paths up in the image server's table; known_paths.h has the rules. These requests always go to the server:
 * - Those for a relative or long path, or for one that ends in a symbolic link or passes an absolute one.
 * - Those that carry chosen ids, as access does.
 * - Those of a layer that has had an inotify watch, and those of a build.
 * - The first few of each process, since a short program would gain less than the grant costs. */
#include "known_paths.h"

#include <base/compare.h>
#include <idl/images.h>
#include <os/syscall.h>
#include <shoal/mounts.h>
#include <string.h>

#include "files/io/direct_read.h"
#include "files/io/standing.h"
#include "lookups.h"
#include "process/process.h"

enum {
    FIRST_PAUSE = 12, /* lookups before the first grant, which a short program is thus spared */
    REFUSAL_PAUSE = 1024,
    PIECE_BYTES = 1 << 20
};

static int32_t pause_left = FIRST_PAUSE;
static struct known_changes changes; /* of all roots that any thread has got them from */
static __thread struct {
    struct table_grant grant;
    uint64_t inode_base;
    handle_t root; /* that has given it */
} table;

void known_paths_forked(void)
{
    pause_left = FIRST_PAUSE;
}

/* ---- the grants. Signals are held. ---- */

static bool has_grant(void)
{
    return libc_standing_subject == (STANDING_FOR_ROOT | shoal_root());
}

__attribute__((noinline)) static bool ask_for_grant(void)
{
    struct known_changes given;
    uint32_t bytes;
    libc_standing_subject = 0;
    table.root = HANDLE_NONE;
    if (images_table(shoal_root(), DEADLINE_NEVER, &table.grant.ticket, &table.grant.buckets, &table.inode_base, &given,
                     sizeof given, &bytes) ||
        bytes != sizeof given) {
        __atomic_store_n(&pause_left, REFUSAL_PAUSE, __ATOMIC_RELAXED);
        return false;
    }
    for (size_t i = 0; i < sizeof given.words / sizeof *given.words; i++)
        if (given.words[i])
            __atomic_or_fetch(&changes.words[i], given.words[i], __ATOMIC_RELAXED);
    libc_standing_subject = STANDING_FOR_ROOT | shoal_root();
    table.root = shoal_root();
    return true;
}

/* For a place in the image's file system, which does not depend on the grant. */
static bool copy_from_image(uint64_t at, void *to, uint32_t count)
{
    err_t err = E_BAD_HANDLE;
    if (has_grant())
        err = libc_copy_granted(at, to, count);
    if (err != E_BAD_HANDLE)
        return !err;
    return ask_for_grant() && !libc_copy_granted(at, to, count);
}

/* ---- lookups ---- */

/* E_NOT_FOUND: the table lacks it. E_NOT_SUPPORTED: it does not apply. */
static err_t copy_entry(const char *path, size_t length, struct known_path *entry_out)
{
    struct lookup_entry entry;
    const err_t err = libc_table_find(table.grant, path, length, &entry);
    if (err)
        return err;
    *entry_out = entry.found;
    return known_path_applies(entry_out, &changes) ? E_OK : E_NOT_SUPPORTED;
}

static bool is_pausing(void)
{
    return __atomic_load_n(&pause_left, __ATOMIC_RELAXED) > 0 &&
           __atomic_fetch_sub(&pause_left, 1, __ATOMIC_RELAXED) > 0;
}

static void take_attributes(const struct known_path *entry, struct file_attributes *attributes_out)
{
    *attributes_out = entry->attributes;
    if (entry->mark_count)
        attributes_out->inode |= table.inode_base;
}

/* The server checks a process's own ids, and every layer has a /tmp of its own. */
static bool may_be_known(const struct start *s)
{
    return s->mount == ROOT && !s->directory && !s->ids && !IS_UNDER(s->path, "/tmp") && !is_pausing();
}

/* Signals are held. */
static err_t look_up(const char *path, struct known_path *entry_out)
{
    const size_t length = strlen(path);
    if (length > KNOWN_PATH_BYTES)
        return E_NOT_SUPPORTED;
    err_t err = E_BAD_HANDLE;
    if (table.root == shoal_root())
        err = copy_entry(path, length, entry_out);
    if (err == E_BAD_HANDLE && ask_for_grant())
        err = copy_entry(path, length, entry_out);
    if (err == E_NOT_FOUND)
        return images_look_up(shoal_root(), DEADLINE_NEVER, path, entry_out, sizeof *entry_out, NULL);
    if (err)
        return E_NOT_SUPPORTED;
    return entry_out->attributes.kind ? E_OK : E_NO_ENTRY;
}

err_t libc_known_attributes(const struct start *s, struct file_attributes *attributes_out)
{
    struct known_path entry;
    if (!may_be_known(s))
        return E_NOT_SUPPORTED;
    signals_hold();
    const err_t err = look_up(s->path, &entry);
    if (!err)
        take_attributes(&entry, attributes_out);
    signals_release();
    return err;
}

err_t libc_known_open(const struct start *s, struct known_file **file_out)
{
    struct known_path entry;
    if (!may_be_known(s))
        return E_NOT_SUPPORTED;
    signals_hold();
    const err_t err = look_up(s->path, &entry);
    signals_release();
    if (err)
        return err;
    const bool may_stay_closed = entry.attributes.kind == FILE_REGULAR && entry.mark_count;
    struct known_file *file = may_stay_closed ? libc_malloc(sizeof *file) : NULL;
    if (!file)
        return E_NOT_SUPPORTED;
    strcpy(file->path, s->path);
    file->entry = entry;
    *file_out = file;
    return E_OK;
}

/* ---- known files. Each looks at the changes after its last copy, which shows that it has them all. ---- */

/* Renews the grant if a recall has ended it. The changes that come with a new grant are then up to date. */
static bool holds_grant(void)
{
    char nothing;
    return copy_from_image(0, &nothing, 0); /* only a copy tells whether the grant still stands */
}

err_t known_file_attributes(const struct known_file *file, struct file_attributes *attributes_out)
{
    signals_hold();
    const bool applies = holds_grant() && known_path_applies(&file->entry, &changes);
    if (applies)
        take_attributes(&file->entry, attributes_out);
    signals_release();
    return applies ? E_OK : E_NOT_SUPPORTED;
}

err_t known_file_read(const struct known_file *file, uint64_t offset, char *to, size_t bytes, uint32_t *count_out)
{
    const struct known_path *e = &file->entry;
    const uint64_t first = smaller(offset, e->attributes.bytes);
    const uint64_t end = first + smaller(smaller(bytes, PIECE_BYTES), e->attributes.bytes - first);
    const uint64_t middle = larger(first, smaller(end, e->run_bytes));
    if (first < middle && !copy_from_image(e->run_at + first, to, (uint32_t)(middle - first)))
        return E_NOT_SUPPORTED;
    if ((middle < end || first == end) &&
        !copy_from_image(e->tail_at + (middle - e->run_bytes), to + (middle - first), (uint32_t)(end - middle)))
        return E_NOT_SUPPORTED;
    *count_out = (uint32_t)(end - first);
    return known_path_applies(e, &changes) ? E_OK : E_NOT_SUPPORTED;
}

err_t known_file_open(struct open_file *file)
{
    handle_t handle, none = HANDLE_NONE;
    if (!file_is_known(file))
        return E_OK;
    const struct known_path *e = &file->known->entry;
    const err_t err =
        images_open_known(shoal_root(), DEADLINE_NEVER, (uint32_t)e->attributes.inode, file->known->path, &handle);
    if (err)
        return err;
    direct_read_credit(file, e->attributes.bytes);
    if (!__atomic_compare_exchange_n(&file->handle, &none, handle, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE))
        os_handle_close(handle); /* another thread was faster */
    return E_OK;
}

void known_file_abandon(struct known_file *file)
{
    file->entry.mark_count = KNOWN_ABANDONED;
    file->path[0] = 0; /* the server refuses to open an empty path */
}
