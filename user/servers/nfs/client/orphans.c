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
    struct node *node, *directory;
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
    ASSERT(o->node->orphan == o);
    host_withdraw(o->node);
    o->node->orphan = NULL;
    list_remove(&o->in_all);
    node_release(o->node);
    node_release(o->directory);
    free(o);
    orphans_wake();
}

static struct orphan *first_unused(const struct node *directory)
{
    list_for_each(item, &orphans)
    {
        struct orphan *o = container_of(item, struct orphan, in_all);
        if (directory && o->directory != directory)
            continue;
        host_drop_unmapped(o->node);
        if (!o->node->uses)
            return o;
    }
    return NULL;
}

err_t orphans_remove_unused(const struct node *directory)
{
    for (struct orphan *o = first_unused(directory); o; o = first_unused(directory)) {
        if (o->is_busy) {
            TRY(client_wait(&has_changed));
            continue;
        }
        o->is_busy = true;
        err_t err = writes_flush(o->node);
        if (!err)
            err = changes_remove(name_of(o), o->node, o->who);
        if (err == E_INTERRUPTED || err == E_NO_MEMORY) {
            o->is_busy = false;
            return err;
        }
        events_of_end(o->node);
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
        (void)(list_empty(&orphans) ? client_wait(&has_changed) : client_pause(&has_changed, SECOND));
    }
}

static err_t adopt(struct name name, struct node *node, const struct identity *who)
{
    static bool has_thread;
    uint64_t number;
    has_thread = has_thread || host_start_thread(removing_thread, NULL);
    struct orphan *o = has_thread ? malloc(sizeof *o) : NULL;
    if (!o)
        return E_NO_MEMORY;
    *o = (struct orphan){.node = node_hold(node), .directory = node_hold(name.directory), .who = who, .is_busy = true};
    host_random(&number, sizeof number);
    snprintf(o->name, sizeof o->name, ".nfs%016" PRIx64 "%08" PRIx32, number, (uint32_t)node->attributes.fileid);
    list_append(&orphans, &o->in_all);
    ASSERT(!node->orphan);
    host_withdraw(node);
    node->orphan = o;
    const struct caller *caller = client_work_for(NULL); /* or the new name might stay forever */
    const err_t err = changes_rename(name, node, name_of(o), NULL, who);
    client_work_for(caller);
    o->is_busy = false;
    orphans_wake();
    if (err)
        end(o);
    return err;
}

err_t orphans_adopt(struct name name, struct node *node, const struct identity *who, bool *is_renamed_out)
{
    *is_renamed_out = false;
    if (node_is_directory(node))
        return orphans_remove_unused(node);
    host_drop_unmapped(node);
    if (node->attributes.type != NF3REG || !node->uses) {
        if (node->orphan)
            return E_OK;
        return writes_flush(node);
    }
    struct node *present;
    TRY(names_ask_server(name.directory, name.text, who, &present));
    const bool is_same = present == node;
    node_release(present);
    if (node->orphan)
        return node->orphan->directory == name.directory && !strcmp(node->orphan->name, name.text) ? E_BUSY : E_OK;
    if (!is_same || node->attributes.nlink > 1 || !node->uses)
        return E_OK;
    TRY(adopt(name, node, who));
    *is_renamed_out = true;
    return E_OK;
}

void orphans_restore(struct node *node, struct name name)
{
    struct orphan *o = node->orphan;
    if (!o || o->is_busy)
        return;
    o->is_busy = true;
    const struct caller *caller = client_work_for(NULL);
    const err_t err = changes_link(node, name, o->who); /* unlike a rename, it cannot replace a newer file */
    if (!err)
        (void)changes_remove(name_of(o), node, o->who);
    client_work_for(caller);
    o->is_busy = false;
    if (!err) {
        names_place(node, name.directory, name.text);
        end(o);
    }
}
