/* Saves a task's handles to the clients of NFS mounts, its open files there, and their shared mappings.
 *
 * - The final capture makes all of the task's writes durable, also those that a killed process has left.
 * - Nothing keeps a file on the server alive. So a checkpoint is refused for a file that is gone already, and the task
 *   keeps its progress where it is.
 * - While a server does not answer, only a task that has to leave is saved, and only if that needs no server. */
#include <abi/roles.h>
#include <base/vector.h>
#include <string.h>

#include "nfs.h"

struct found_file {
    uint32_t number;
    err_t err; /* of the trial */
    struct saved_net_file saved;
};

static VECTOR(struct found_file) found, lost; /* by this capture, and by the trial */

static _Noreturn void refuse_for_server(uint32_t number)
{
    fail(MOVER_REFUSED, "it uses " NET_DIRECTORY "/%s, whose server does not answer", nfs_name(number));
}

static void await_closed_files(uint32_t number, handle_t client)
{
    const err_t err = capture_save(client, os_deadline_ms(FLUSH_MS), SAVED_NET_WRITES, mover.task, 0, mover.authority,
                                   NULL, NULL, NULL, 0, NULL, NULL);
    if (nfs_is_silent(err))
        refuse_for_server(number);
    must(err, "commit its writes to NFS");
}

void nfs_files_begin(void)
{
    found.count = 0;
    if (capture.final)
        nfs_each_client(await_closed_files);
}

static void require_not_lost(uint32_t number, const struct saved_net_file *saved)
{
    for (const struct found_file *f = lost.at; f < lost.at + lost.count; f++)
        if (f->number == number && f->saved.flags == saved->flags &&
            !memcmp(&f->saved.id, &saved->id, sizeof saved->id))
            refuse("has %s open, which %s", nfs_path_text(number, saved), nfs_loss_text(f->err));
}

static void save_file(const struct object *o, uint32_t number)
{
    char obstacle[CAPTURE_SAVE_REFUSAL_MAX + 1] = "";
    struct saved_net_file saved;
    const err_t err = capture_save(o->copy, os_deadline_ms(FLUSH_MS), SAVED_NET_FILE, capture.final, 0, mover.authority,
                                   NULL, obstacle, &saved, sizeof saved, NULL, NULL);
    if (nfs_is_silent(err))
        refuse_for_server(number);
    must(err, "save a file that it has open on NFS");
    if (obstacle[0])
        refuse("has %s open, %s", nfs_path_text(number, &saved), obstacle);
    require_own(o, "shares an open file with a process outside the task");
    require_not_lost(number, &saved);
    *VECTOR_ADD(&found, resize) = (struct found_file){.number = number, .saved = saved};
    IMAGE_ADD(RECORD_NET_FILE, o->id, &saved);
}

bool nfs_endpoint_save(const struct object *o)
{
    const uint64_t badge = o->info.endpoint.badge;
    const bool is_client = !badge || badge & BADGE_USER_ROLE;
    struct nfs_mount mount;
    if (o->info.traits & TRAIT_REMOTE || !nfs_identify(o->copy, &mount))
        return false;
    if (!is_client)
        save_file(o, mount.number);
    IMAGE_ADD(RECORD_ENDPOINT, o->id, (&(struct endpoint_record){TO_FIRST_MOUNT + mount.number, is_client, badge, 0}));
    return true;
}

/* The C library keeps a file open while it has a shared mapping. */
bool nfs_memory_is_saved(const struct object *o)
{
    for (const struct found_file *f = found.at; f < found.at + found.count; f++) {
        if (f->saved.memory != o->id || !(f->saved.flags & OPEN_READ))
            continue;
        if (o->has_storing_view || o->rights & RIGHT_WRITE)
            refuse("has a writable shared mapping of %s", nfs_path_text(f->number, &f->saved));
        return true;
    }
    return false;
}

/* The save reads every page of a program or a private mapping, and a page fault has no deadline. */
static void try_mapped_files(uint32_t number, handle_t client)
{
    EACH_OBJECT (o) {
        if (o->info.type != OBJECT_MEMORY || !(o->info.traits & TRAIT_SEALED))
            continue;
        if (mover.force && o->info.memory.resident_bytes >= o->info.memory.bytes)
            continue;
        const err_t err = capture_save(client, os_deadline_ms(ANSWER_MS), SAVED_NET_PAGES, o->id, 0, mover.authority,
                                       NULL, NULL, NULL, 0, NULL, NULL);
        if (nfs_is_silent(err))
            refuse_for_server(number);
        if (err != E_NOT_FOUND)
            return;
    }
}

/* The task may close a lost file before the final capture, so that one refuses. */
void nfs_files_try(void)
{
    uint32_t silent = 0; /* a bit for each mount */
    for (struct found_file *f = found.at; f < found.at + found.count; f++) {
        if (silent & 1u << f->number)
            continue;
        f->err = nfs_load(f->number, SAVED_NET_TRIAL, &f->saved, NULL);
        if (nfs_loss_text(f->err))
            *VECTOR_ADD(&lost, resize) = *f;
        else if (f->err && mover.force)
            silent |= 1u << f->number;
        else if (nfs_is_silent(f->err))
            refuse_for_server(f->number);
        else
            must(f->err, "check a file that it has open on NFS");
    }
    nfs_each_client(try_mapped_files);
}
