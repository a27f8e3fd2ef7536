/* Takes a task's output files on NFS back to its checkpoint after a loss.
 *
 * `task-start` opens such a file with OPEN_TASK_OUTPUT, so appends to it do not count as changes. The client takes that
 * flag away at a checkpoint if the file has bytes of another writer.
 *
 * Shortening the file would not do: the lost node may only be paused, and an NFS server cannot fence it. So the task
 * continues in a *copy* of the bytes that the checkpoint had, which takes the file's name. The original gets the name
 * NAME.~N~. It keeps whatever was written later, and another restore of the same checkpoint copies it again.
 *
 * Until the restore has succeeded, the copy has a temporary name, and a failure removes it. */
#include <abi/directory.h>
#include <base/compare.h>
#include <base/vector.h>
#include <idl/names.h>
#include <jobs/output_access.h>
#include <os/memory.h>
#include <string.h>

#include "nfs.h"

#define KEPT_MAX    999u
#define COPY_SUFFIX ".~new~"
#define PATH_BYTES  (NET_MOUNT_PATH_BYTES + SAVED_PATH_BYTES + sizeof COPY_SUFFIX)

struct output {
    uint32_t number;
    handle_t client;
    const struct saved_net_file *saved;
    char path[PATH_BYTES], copy_path[PATH_BYTES];
};

static VECTOR(struct output) outputs; /* whose copies have temporary names */

static uint64_t soon(void)
{
    return os_deadline_ms(FLUSH_MS);
}

static void must_for(const struct output *o, err_t err)
{
    if (nfs_is_silent(err))
        fail(MOVER_FAILED, "it uses " NET_DIRECTORY "/%s, whose server does not answer", nfs_name(o->number));
    if (err)
        fail(err == E_NO_MEMORY || err == E_GONE ? MOVER_FAILED : MOVER_CANNOT_UNDO, "cannot take back %s: %s",
             nfs_path_text(o->number, o->saved), os_error_text(err));
}

/* With 0, the file's own path. It is valid until the next call. */
static const char *kept_path(const struct output *o, uint32_t count)
{
    static char path[PATH_BYTES];
    if (!count)
        return o->path;
    snprintf(path, sizeof path, "%s.~%u~", o->path, count);
    return path;
}

static bool describe(const struct output *o, const char *path, struct file_attributes *out)
{
    const err_t err = names_attributes(o->client, soon(), path, out, sizeof *out, NULL);
    if (err != E_NO_ENTRY)
        must_for(o, err);
    return !err;
}

/* If somebody has renamed the original, the file that has its name now is not the task's to move. */
static void require_in_place(const struct output *o, const struct file_attributes *original)
{
    struct file_attributes a;
    for (uint32_t count = 0; count <= KEPT_MAX; count++)
        if (describe(o, kept_path(o, count), &a) && a.inode == original->inode)
            return;
    fail(MOVER_CANNOT_UNDO, "its output file %s has been renamed", nfs_path_text(o->number, o->saved));
}

static void copy_bytes(const struct output *o, handle_t from, handle_t to)
{
    static struct os_memory lent;
    if (!lent.at)
        must(os_memory_create(IPC_LENT_MAX, 0, &lent), "get memory");
    for (uint64_t at = 0; at < o->saved->bytes;) {
        uint32_t count, written = 0;
        must_for(o,
                 file_read_bulk(from, soon(), at, lent.handle, 0, smaller(o->saved->bytes - at, IPC_LENT_MAX), &count));
        if (count)
            must_for(o, file_write_bulk(to, soon(), at, lent.handle, 0, count, &written));
        if (!written)
            fail(MOVER_CANNOT_UNDO, "its output file %s has been shortened", nfs_path_text(o->number, o->saved));
        at += written;
    }
    must_for(o, file_sync(to, soon()));
}

static handle_t make_copy(const struct output *o, handle_t original)
{
    struct output_access access;
    handle_t copy;
    (void)names_unlink(o->client, soon(), false, o->copy_path); /* a lost node may have left one */
    must_for(o, names_open(o->client, soon(), OPEN_WRITE | OPEN_CREATE | OPEN_EXCLUSIVE, 0600, o->copy_path, &copy,
                           NULL, NULL));
    copy_bytes(o, original, copy);
    must_for(o, output_access_read(original, soon(), &access));
    must_for(o, output_access_give(copy, soon(), &access));
    return copy;
}

/* The task may have the file open several times. */
static void refer_to_copy(const struct output *o, handle_t copy)
{
    const struct net_file_id original = o->saved->id;
    struct saved_net_file made;
    must_for(o, capture_save(copy, soon(), SAVED_NET_FILE, false, 0, mover.authority, NULL, NULL, &made, sizeof made,
                             NULL, NULL));
    IMAGE_EACH (struct saved_net_file, saved, RECORD_NET_FILE, ANY_OWNER)
        if (!memcmp(&saved->id, &original, sizeof original))
            saved->id = made.id;
}

void nfs_output_copy(uint32_t number, const struct saved_net_file *saved)
{
    struct saved_net_file for_reading = *saved;
    struct file_attributes a;
    struct output o = {.number = number, .saved = saved};
    for_reading.flags = OPEN_READ;
    const handle_t original = nfs_reopen(number, &for_reading);
    o.client = nfs_client(number, nfs_user_of(saved));
    snprintf(o.path, sizeof o.path, NET_DIRECTORY "/%s%s", nfs_name(number), saved->path);
    snprintf(o.copy_path, sizeof o.copy_path, "%s" COPY_SUFFIX, o.path);
    must_for(&o, file_attributes(original, soon(), &a, sizeof a, NULL));
    require_in_place(&o, &a);
    *VECTOR_ADD(&outputs, resize) = o;
    const handle_t copy = make_copy(&o, original);
    refer_to_copy(&o, copy);
    os_handle_close(copy);
    os_handle_close(original);
}

static void set_aside(const struct output *o)
{
    struct file_attributes a;
    uint32_t count = 1;
    while (describe(o, kept_path(o, count), &a))
        if (++count > KEPT_MAX)
            must_for(o, E_EXISTS);
    must_for(o, names_rename(o->client, soon(), o->path, kept_path(o, count)));
    log_note("its output file is as at its checkpoint again. The later output is kept in %s", kept_path(o, count));
}

void nfs_outputs_finish(void)
{
    for (; outputs.count; outputs.count--) {
        const struct output *o = &outputs.at[outputs.count - 1];
        if (describe(o, o->path, &(struct file_attributes){0}))
            set_aside(o);
        must_for(o, names_rename(o->client, soon(), o->copy_path, o->path));
    }
}

void nfs_outputs_abandon(void)
{
    for (const struct output *o = outputs.at; o < outputs.at + outputs.count; o++)
        (void)names_unlink(o->client, os_deadline_ms(ANSWER_MS), false, o->copy_path);
}
