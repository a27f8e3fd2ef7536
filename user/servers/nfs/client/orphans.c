/* Files that were removed while in use here. The server knows nothing of open files, so such an *orphan* gets a name
 * that begins with ".nfs" instead, as on Linux ("silly rename"). That name is removed after its last use. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "contents.h"
#include "events.h"
#include "host.h"

struct orphan {
    struct list in_all;
    struct inode *inode, *directory;
    const struct identity *who;
    bool is_busy; /* a thread is renaming or removing it */
    char name[32];
};

static struct list orphans = LIST_INIT(orphans);
static pthread_cond_t has_changed = PTHREAD_COND_INITIALIZER;

static struct name name_of(const struct orphan *o)
{
    return (struct name){o->directory, o->name};
}

void orphans_wake(void)
{
    pthread_cond_broadcast(&has_changed);
}

static void end(struct orphan *o)
{
    ASSERT(o->inode->orphan == o);
    host_withdraw(o->inode);
    o->inode->orphan = NULL;
    list_remove(&o->in_all);
    inode_release(o->inode);
    inode_release(o->directory);
    free(o);
    orphans_wake();
}

static struct orphan *first_unused(const struct inode *directory)
{
    list_for_each(item, &orphans)
    {
        struct orphan *o = container_of(item, struct orphan, in_all);
        if (directory && o->directory != directory)
            continue;
        host_drop_unmapped(o->inode);
        if (!o->inode->uses)
            return o;
    }
    return NULL;
}

err_t orphans_remove_unused(const struct inode *directory)
{
    for (struct orphan *o = first_unused(directory); o; o = first_unused(directory)) {
        if (o->is_busy) {
            TRY(client_wait(&has_changed));
            continue;
        }
        o->is_busy = true;
        err_t err = writes_flush(o->inode);
        if (!err)
            err = changes_remove(name_of(o), o->inode, o->who);
        if (err == E_INTERRUPTED || err == E_NO_MEMORY) {
            o->is_busy = false;
            return err;
        }
        events_of_end(o->inode);
        end(o);
    }
    return E_OK;
}

/* Nothing reports the end of a mapping, so it also looks once a second. */
static void removing_thread(void *unused)
{
    client_enter();
    for (;;) {
        (void)orphans_remove_unused(NULL);
        (void)(list_empty(&orphans) ? client_wait(&has_changed) : client_pause(&has_changed, NS_PER_S));
    }
}

static err_t adopt(struct name name, struct inode *inode, const struct identity *who)
{
    static bool has_thread;
    uint64_t number;
    has_thread = has_thread || host_start_thread(removing_thread, NULL);
    struct orphan *o = has_thread ? malloc(sizeof *o) : NULL;
    if (!o)
        return E_NO_MEMORY;
    *o = (struct orphan){
        .inode = inode_hold(inode), .directory = inode_hold(name.directory), .who = who, .is_busy = true};
    host_random(&number, sizeof number);
    snprintf(o->name, sizeof o->name, ".nfs%016" PRIx64 "%08" PRIx32, number, (uint32_t)inode->attributes.fileid);
    list_append(&orphans, &o->in_all);
    ASSERT(!inode->orphan);
    host_withdraw(inode);
    inode->orphan = o;
    const struct caller *caller = client_work_for(NULL); /* or the new name might stay forever */
    const err_t err = changes_rename(name, inode, name_of(o), NULL, who);
    client_work_for(caller);
    o->is_busy = false;
    orphans_wake();
    if (err)
        end(o);
    return err;
}

err_t orphans_adopt(struct name name, struct inode *inode, const struct identity *who, bool *is_renamed_out)
{
    *is_renamed_out = false;
    if (inode_is_directory(inode))
        return orphans_remove_unused(inode);
    host_drop_unmapped(inode);
    if (inode->attributes.type != NF3REG || !inode->uses) {
        if (inode->orphan)
            return E_OK;
        return writes_flush(inode);
    }
    struct inode *present;
    TRY(names_ask_server(name.directory, name.text, who, &present));
    const bool is_same = present == inode;
    inode_release(present);
    if (inode->orphan)
        return inode->orphan->directory == name.directory && !strcmp(inode->orphan->name, name.text) ? E_BUSY : E_OK;
    if (!is_same || inode->attributes.nlink > 1 || !inode->uses)
        return E_OK;
    TRY(adopt(name, inode, who));
    *is_renamed_out = true;
    return E_OK;
}

void orphans_restore(struct inode *inode, struct name name)
{
    struct orphan *o = inode->orphan;
    if (!o || o->is_busy)
        return;
    o->is_busy = true;
    const struct caller *caller = client_work_for(NULL);
    const err_t err = changes_link(inode, name, o->who); /* unlike a rename, it cannot replace a newer file */
    if (!err)
        (void)changes_remove(name_of(o), inode, o->who);
    client_work_for(caller);
    o->is_busy = false;
    if (!err) {
        names_place(inode, name.directory, name.text);
        end(o);
    }
}
