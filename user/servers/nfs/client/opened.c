#include "opened.h"

#include <base/compare.h>
#include <os/account_site.h>
#include <os/owners.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

#include "host.h"

static struct hash_link *buckets[4093];
static struct hash_table files = {buckets, sizeof buckets / sizeof *buckets, 0};
static struct list closing = LIST_INIT(closing);
static pthread_cond_t has_closed = PTHREAD_COND_INITIALIZER;

/* An error that nobody was told of goes to the next opener, as on Linux. A write does not fail for it. */
struct opened *opened_create(struct inode *inode, const struct client *client, uint32_t flags)
{
    static uint64_t last_id;
    struct opened *o = malloc(sizeof *o);
    if (!o)
        return NULL;
    *o = (struct opened){.id = ++last_id,
                         .references = 1,
                         .inode = inode,
                         .who = client->who,
                         .user = client->user,
                         .flags = flags,
                         .errors_at_write = inode->write_errors,
                         .errors_at_sync = flags & OPEN_TRUNCATE ? inode->write_errors : inode->reported_errors};
    mutex_init(&o->mutex);
    list_init(&o->in_batch);
    inode_use(inode);
    if (flags & OPEN_WRITE) {
        inode->writers++;
        host_withdraw(inode);
    }
    hash_insert(&files, &o->by_id, o->id);
    return o;
}

struct opened *opened_hold(uint64_t id)
{
    struct opened *o = HASH_ITEM(hash_find(&files, id), struct opened, by_id);
    if (o)
        o->references++;
    return o;
}

/* A program that has ended in order has made its writes durable. Those of a killed one follow now. */
void opened_release(struct opened *o)
{
    if (--o->references)
        return;
    const struct caller *caller = client_work_for(NULL);
    hash_remove(&files, &o->by_id);
    list_append(&closing, &o->in_closing);
    locks_close(o);
    if (o->task || (o->flags & OPEN_WRITE && o->inode->storer))
        (void)writes_flush(o->inode);
    list_remove(&o->in_closing);
    if (o->task)
        pthread_cond_broadcast(&has_closed);
    if (o->flags & OPEN_WRITE) {
        appends_hurry(o->inode);
        writes_hurry(o->inode);
        o->inode->writers--;
    }
    list_remove(&o->in_batch);
    client_work_for(caller);
    if (!(o->flags & OPEN_NAME_ONLY))
        events_of_use(o->inode, vfs_mask_of_close(o->flags));
    if (o->inode->is_removed && o->inode->uses == 1)
        events_of_end(o->inode);
    listing_clear(&o->listing);
    pthread_cond_destroy(&o->mutex.unlocked);
    inode_end_use(o->inode);
    free(o);
}

static bool is_closing(uint64_t task)
{
    for (const struct list *item = closing.next; item != &closing; item = item->next)
        if (container_of(item, struct opened, in_closing)->task == task)
            return true;
    return false;
}

err_t opened_await_closed(uint64_t task)
{
    while (is_closing(task))
        TRY(client_wait(&has_closed));
    return E_OK;
}

void opened_end_all(void)
{
    for (struct hash_link *link = hash_after(&files, NULL); link; link = hash_after(&files, NULL)) {
        struct opened *o = container_of(link, struct opened, by_id);
        o->references++; /* a request may still use it, so it is never freed */
        hash_remove(&files, link);
        locks_close(o);
        inode_hold(o->inode);
        inode_end_use(o->inode);
    }
    (void)orphans_remove_unused(NULL);
}

static err_t check_use(const struct opened *o, uint32_t needed)
{
    if (inode_is_directory(o->inode))
        return E_IS_DIRECTORY;
    if (!(o->flags & needed))
        return E_ACCESS;
    return locks_check(o);
}

/* To a program, E_ACCESS from a read or a write means a descriptor that is not open for it. */
static err_t transfer_error(err_t err)
{
    return err == E_ACCESS ? E_NOT_PERMITTED : err;
}

static err_t read_at(struct opened *o, uint64_t offset, void *to, uint32_t bytes, uint32_t *count_out)
{
    if (o->flags & OPEN_DIRECT) {
        inode_distrust(o->inode);
        o->reader.next = UINT64_MAX;
    }
    TRY(inode_refresh(o->inode, o->who));
    const err_t err = reads_copy(o->inode, o->who, &o->reader, offset, to, bytes, count_out);
    if (*count_out)
        events_of_use(o->inode, IN_ACCESS);
    return err;
}

err_t opened_read(struct opened *o, uint64_t offset, void *to, uint32_t bytes, uint32_t *count_out)
{
    *count_out = 0;
    TRY(check_use(o, OPEN_READ));
    TRY(appends_settle(o->inode));
    if (offset != FILE_OFFSET_OWN)
        return transfer_error(read_at(o, offset, to, bytes, count_out));
    TRY(mutex_lock(&o->mutex));
    const err_t err = read_at(o, o->position, to, bytes, count_out);
    o->position += *count_out;
    mutex_unlock(&o->mutex);
    return transfer_error(err);
}

static err_t take_error(struct inode *inode, uint32_t *reported)
{
    if (*reported == inode->write_errors)
        return E_OK;
    *reported = inode->reported_errors = inode->write_errors;
    return inode->write_error;
}

/* A shared mapping must show the bytes at once. */
static err_t append(struct opened *o, const void *from, uint32_t bytes, uint32_t *count_out)
{
    TRY(appends_add(o, from, bytes));
    *count_out = bytes;
    if (bytes)
        events_of_use(o->inode, IN_MODIFY);
    if (!(o->flags & OPEN_DIRECT) && !o->inode->is_mapped)
        return E_OK;
    TRY(appends_settle(o->inode));
    return take_error(o->inode, &o->errors_at_write);
}

/* With the inode's mutex. */
static err_t write_at(struct opened *o, uint64_t offset, const void *from, uint32_t bytes, uint32_t *count_out)
{
    struct inode *inode = o->inode;
    const bool is_own = offset == FILE_OFFSET_OWN;
    if (is_own)
        offset = o->position;
    if (offset >= the_mount.file_bytes_max)
        return E_TOO_BIG;
    TRY(writes_add(inode, o->who, offset, from, (uint32_t)smaller(bytes, the_mount.file_bytes_max - offset),
                   count_out));
    if (is_own)
        o->position = offset + *count_out;
    if (*count_out)
        events_of_use(inode, IN_MODIFY);
    if (o->flags & OPEN_DIRECT)
        TRY(writes_commit(inode));
    if (o->flags & OPEN_DIRECT)
        return take_error(inode, &o->errors_at_write);
    return E_OK;
}

err_t opened_write(struct opened *o, uint64_t offset, const void *from, uint32_t bytes, uint32_t *count_out)
{
    *count_out = 0;
    TRY(check_use(o, OPEN_WRITE));
    TRY(transfer_error(take_error(o->inode, &o->errors_at_write)));
    if (offset == FILE_OFFSET_OWN && o->flags & OPEN_APPEND)
        return transfer_error(append(o, from, bytes, count_out));
    TRY(appends_settle(o->inode));
    TRY(mutex_lock(&o->inode->mutex));
    const err_t err = write_at(o, offset, from, bytes, count_out);
    mutex_unlock(&o->inode->mutex);
    return transfer_error(err);
}

err_t opened_seek(struct opened *o, int64_t offset, uint32_t whence, uint64_t *position_out)
{
    enum { FROM_END = 2 };
    int64_t position;
    if (whence > FROM_END)
        return E_INVALID;
    if (whence == FROM_END || !list_empty(&o->in_batch))
        TRY(appends_settle(o->inode));
    if (whence == FROM_END)
        TRY(inode_refresh(o->inode, o->who));
    const uint64_t bases[] = {0, o->position, o->inode->bytes};
    if (ckd_add(&position, (int64_t)bases[whence], offset) || position < 0)
        return E_RANGE;
    *position_out = o->position = (uint64_t)position;
    return E_OK;
}

err_t opened_truncate(struct opened *o, uint64_t bytes)
{
    TRY(check_use(o, OPEN_WRITE));
    if (bytes > the_mount.file_bytes_max)
        return E_TOO_BIG;
    TRY(transfer_error(changes_set_attributes(o->inode, o->who, &(sattr3){.size = {TRUE, {bytes}}})));
    events_of_use(o->inode, IN_MODIFY);
    return E_OK;
}

err_t opened_sync(struct opened *o)
{
    TRY(writes_flush(o->inode));
    o->errors_at_write = o->inode->write_errors;
    TRY(take_error(o->inode, &o->errors_at_sync));
    return locks_check(o);
}

/* ---- attributes ---- */

/* An account's private group comes first among its groups if it has a site id of its own. */
static bool has_only_primary_group(const struct client *client)
{
    const struct identity *who = client->who;
    return who->uid != SITE_NOBODY && !(who->group_count && host_shown_group(who->groups[0]) == client->user);
}

static bool inherits_group(const struct inode *inode)
{
    const struct inode *directory = inode_is_directory(inode) ? inode : inode->parent;
    return directory && directory->attributes.mode & S_ISGID && directory->attributes.gid == inode->attributes.gid;
}

/* With an ACL, the group's bits are the most that the group can have. */
static bool favors_group(const struct inode *inode)
{
    const uint32_t mode = inode->attributes.mode;
    return (mode >> 3 & ~mode & S_IRWXO) != 0;
}

/* A private group without a site id is stored as its account's primary gid. So that gid reads back as the private group
 * where /data would have that: on the account's own files, outside set-group-id directories. But a group that may do
 * more than everybody is never hidden. The private group also stands for a primary gid that no group of the cluster
 * has, since a program would not know otherwise that it is a member. */
static struct file_attributes describe_for(const struct inode *inode, const struct client *client)
{
    struct file_attributes a = inode_describe(inode);
    const bool is_private = inode->attributes.uid == client->who->uid && !inherits_group(inode) && !favors_group(inode);
    if (inode->attributes.gid == client->who->gid && (is_private || a.group == OWNER_UNMAPPED) &&
        has_only_primary_group(client))
        a.group = client->user;
    return a;
}

struct file_attributes opened_describe(const struct opened *o)
{
    return describe_for(o->inode, &(struct client){.who = o->who, .user = o->user});
}

/* The server sets the times of a write when it gets the write. */
err_t file_describe(struct inode *inode, const struct client *client, struct file_attributes *attributes_out)
{
    TRY(appends_settle(inode));
    if (inode->writes) {
        TRY(mutex_lock(&inode->mutex));
        const err_t err = writes_send(inode);
        mutex_unlock(&inode->mutex);
        TRY(err);
    }
    TRY(inode_refresh(inode, client->who));
    *attributes_out = describe_for(inode, client);
    return E_OK;
}

static nfstime3 time_of(uint64_t stored)
{
    const uint64_t ns = (int64_t)stored < 0 ? 0 : smaller(stored, UINT32_MAX * NS_PER_S);
    return (nfstime3){(uint32_t)(ns / NS_PER_S), (uint32_t)(ns % NS_PER_S)};
}

/* Setting the id that `stat` shows changes nothing, even if it stands for an unmapped one. */
static err_t set_owners(const struct file_attributes *file, const struct client *client, uint32_t which,
                        const struct file_attributes *values, sattr3 *out)
{
    out->uid = (set_uid3){which & CHANGE_USER && values->user != file->user, {client->who->uid}};
    out->gid = (set_gid3){which & CHANGE_GROUP && values->group != file->group, {client->who->gid}};
    if (out->uid.set_it && values->user != client->user && !host_site_user(values->user, &out->uid.set_uid3_u.uid))
        return E_NOT_PERMITTED;
    if (out->gid.set_it && !host_site_group(values->group, &out->gid.set_gid3_u.gid) && values->group != client->user)
        return E_NOT_PERMITTED;
    return E_OK;
}

static bool may_be_touch(uint32_t which, const struct file_attributes *values)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return owners_is_touch(which, values, (uint64_t)now.tv_sec * NS_PER_S);
}

/* The server's clock sets the time of a touch, as it does that of a write. Anybody who may write the file may touch
 * it, so a refusal is tried as a touch if the request may have been one. */
static err_t change_attributes(struct inode *inode, const struct client *client, uint32_t which,
                               struct file_attributes values)
{
    const struct file_attributes file = describe_for(inode, client);
    sattr3 wanted = {0}, touch = {.atime.set_it = SET_TO_SERVER_TIME, .mtime.set_it = SET_TO_SERVER_TIME};
    if (which >= 2 * CHANGE_LINK)
        return E_INVALID;
    TRY(vfs_ids_check_change(client->ids, &file, &which, &values));
    if (client->ids && client->ids->flags & FILE_IDS_TOUCH)
        return changes_set_attributes(inode, client->who, &touch);
    if (which & CHANGE_MODE && file.kind == FILE_SYMLINK)
        return E_NOT_SUPPORTED;
    TRY(set_owners(&file, client, which, &values, &wanted));
    wanted.mode = (set_mode3){(which & CHANGE_MODE) != 0, {values.mode & 07777}};
    if (which & CHANGE_ACCESSED)
        wanted.atime = (set_atime){SET_TO_CLIENT_TIME, {time_of(values.accessed_ns)}};
    if (which & CHANGE_MODIFIED)
        wanted.mtime = (set_mtime){SET_TO_CLIENT_TIME, {time_of(values.modified_ns)}};
    if (which & (CHANGE_USER | CHANGE_GROUP) &&
        !wanted.gid.set_it) /* the server still checks, and clears set-id bits */
        wanted.gid = (set_gid3){!wanted.uid.set_it, {inode->attributes.gid}};
    const err_t err = changes_set_attributes(inode, client->who, &wanted);
    if ((err == E_NOT_PERMITTED || err == E_ACCESS) && may_be_touch(which, &values))
        return changes_set_attributes(inode, client->who, &touch);
    return err;
}

err_t file_change_attributes(struct inode *inode, const struct client *client, uint32_t which,
                             struct file_attributes values)
{
    TRY(change_attributes(inode, client, which, values));
    events_of_use(inode, vfs_mask_of_change(which));
    return E_OK;
}
