/* Saves what the kernel has of a frozen task: processes, threads, handles, Memory and Notifications. An object goes
 * along only if nothing outside the task refers to it, or if it cannot change. */
#include <abi/paging.h>
#include <abi/roles.h>
#include <stdlib.h>
#include <unistd.h>

#include "mover.h"

#define WHOLE_BYTES_MAX (16u << 20) /* of Memory that is not the task's */

/* The parts of Memory that regions show. */
static struct view {
    size_t object;
    uint64_t offset, end;
} *views;
static size_t view_count;
static struct map known_views;

/* False past the last. A process can still be killed while it is frozen. */
static bool found(struct sys_result result)
{
    if (result.err == E_GONE)
        try_again("has a process that is ending");
    must(result.err == E_NOT_FOUND ? E_OK : result.err, "read the task's state");
    return !result.err;
}

static uint64_t badge_of(const struct captured_object *info)
{
    return info->type == OBJECT_ENDPOINT ? info->endpoint.badge : 0;
}

static struct object *object_find(uint64_t serial, uint64_t badge)
{
    const uint64_t index = map_get(&capture.index, serial, badge);
    return index ? &capture.objects[index - 1] : NULL;
}

static struct object *refer_to(const struct captured_object *info)
{
    struct object *o = object_find(info->serial, badge_of(info));
    if (!o) {
        if (capture.count % 256 == 0)
            capture.objects = resize(capture.objects, (capture.count + 256) * sizeof *o);
        o = &capture.objects[capture.count++];
        *o = (struct object){.info = *info,
                             .id = info->type == OBJECT_ENDPOINT ? ID_ENDPOINT + capture.count : info->serial};
        map_set(&capture.index, info->serial, badge_of(info), capture.count);
    }
    o->references++;
    return o;
}

static bool needs_copy(const struct object *o)
{
    const uint32_t type = o->info.type;
    return !o->copy && !(o->info.traits & TRAIT_DEAD) &&
           (type == OBJECT_ENDPOINT || type == OBJECT_MEMORY || type == OBJECT_NOTIFICATION);
}

/* ---- processes ---- */

static void save_threads(handle_t process, uint64_t serial)
{
    static uint8_t vectors[PAGE_BYTES];
    struct captured_thread t;
    struct captured_signal queued;
    for (uint64_t n = 0; found(kernel(OP_CAPTURE_THREAD, process, n, (uint64_t)&t, (uint64_t)vectors)); n++) {
        if (t.position != THREAD_IS_NEW && t.position != THREAD_IS_PARKED)
            try_again("has a thread that does not stop");
        map_set(&capture.present, t.serial, 0, OBJECT_THREAD);
        struct thread_record record = {.thread = t};
        if (!found(kernel(OP_CAPTURE_CPUS, process, n, (uint64_t)&record.affinity, 0)))
            try_again("has a thread that does not stop");
        IMAGE_ADD(RECORD_THREAD, serial, &record);
        if (t.has_vectors)
            IMAGE_ADD(RECORD_VECTORS, t.serial, &vectors);
    }
    for (uint64_t n = 0; found(kernel(OP_CAPTURE_SIGNAL, process, n, (uint64_t)&queued, 0)); n++)
        IMAGE_ADD(RECORD_SIGNAL, serial, &queued);
}

static void save_handles(handle_t process, uint64_t serial)
{
    struct captured_handle h;
    for (uint64_t index = 0; found(kernel(OP_CAPTURE_HANDLE, process, index, (uint64_t)&h, false)); index++) {
        struct object *o = h.object.type ? refer_to(&h.object) : NULL;
        const struct handle_record record = {h.number, h.rights, o ? o->id : 0};
        IMAGE_ADD(RECORD_HANDLE, serial, &record);
        if (!o)
            continue;
        o->has_handle = true;
        o->rights |= h.rights;
        const struct sys_result copy = needs_copy(o) ? kernel(OP_CAPTURE_HANDLE, process, index, (uint64_t)&h, true)
                                                     : (struct sys_result){.value = o->copy};
        o->copy = found(copy) ? (handle_t)copy.value : HANDLE_NONE;
    }
}

static void add_view(const struct object *o, const struct captured_region *r)
{
    const uint64_t end = r->offset + (r->end - r->start), range = r->offset / PAGE_BYTES << 32 | end / PAGE_BYTES;
    if (map_get(&known_views, o->id, range))
        return;
    map_set(&known_views, o->id, range, true);
    views = resize(views, (view_count + 1) * sizeof *views);
    views[view_count++] = (struct view){(size_t)(o - capture.objects), r->offset, end};
}

static void save_regions(handle_t process, uint64_t serial)
{
    struct captured_region r = {0}, again;
    while (found(kernel(OP_CAPTURE_REGION, process, r.end, (uint64_t)&r, false))) {
        IMAGE_ADD(RECORD_REGION, serial, &r);
        struct object *o = r.memory.type ? refer_to(&r.memory) : NULL;
        if (!o)
            continue;
        const struct sys_result copy = needs_copy(o)
                                           ? kernel(OP_CAPTURE_REGION, process, r.start, (uint64_t)&again, true)
                                           : (struct sys_result){.value = o->copy};
        o->copy = found(copy) ? (handle_t)copy.value : HANDLE_NONE;
        if (r.pinned)
            o->role = MEMORY_PINNED;
        o->has_live_view |= !(r.flags & VM_PRIVATE) && (r.allowed || r.flags & VM_WRITE); /* else it is program text */
        o->has_storing_view |= !(r.flags & VM_PRIVATE) && (r.flags | r.allowed) & VM_WRITE;
        add_view(o, &r);
    }
}

void process_save(handle_t process, uint64_t budget)
{
    struct process_record p = {.budget = budget, .usable_features = checkpoint_cpu_features() >> 32};
    (void)found(kernel(OP_CAPTURE_PROCESS, process, (uint64_t)&p.process, 0, 0));
    if (p.process.ties & TIE_CLUSTER)
        refuse("has a process, %.31s, that has taken a cluster lock, a session or a service name", p.process.name);
    if (p.process.ties & (TIE_FAULTS | TIE_TERMINAL))
        refuse("has a process, %.31s, that uses a terminal or a fault handler", p.process.name);
    IMAGE_ADD(RECORD_PROCESS, p.process.serial, &p);
    save_threads(process, p.process.serial);
    save_handles(process, p.process.serial);
    save_regions(process, p.process.serial);
}

/* The process server's own watch is made anew. */
void watches_save(handle_t process)
{
    struct captured_watch w;
    for (uint64_t n = 0; found(kernel(OP_CAPTURE_WATCH, process, n, (uint64_t)&w, 0)); n++) {
        struct object *notification = object_find(w.notification, 0);
        if (!notification)
            continue;
        notification->watches++;
        IMAGE_ADD(RECORD_WATCH, w.subject, &w);
    }
}

/* ---- objects ---- */

static bool is_in_tree(uint64_t serial)
{
    return map_get(&capture.present, serial, 0);
}

/* Servers keep a Notification that was given to file.poll. They signal it when they give it up, so its thread asks
 * again. */
static void save_notification(const struct object *o)
{
    struct captured_handle own = {0};
    static const enum server_kind pollable[] = {TO_NAMES, TO_NET, TO_PROCESSES, TO_TERMINALS};
    for (size_t i = 0; i < sizeof pollable / sizeof *pollable && o->info.holders > o->references; i++)
        if (server_for(pollable[i], OWNER_ADMIN))
            must(server_load(server_for(pollable[i], OWNER_ADMIN), (enum saved_kind)SAVED_LISTENER, o->id, NULL, 0,
                             HANDLE_NONE, NULL, NULL),
                 "end a poll");
    (void)found(kernel(OP_CAPTURE_HANDLE, os_process(), o->copy % (1u << HANDLE_INDEX_BITS), (uint64_t)&own, false));
    if (own.object.traits || !is_in_tree(own.object.budget) || own.object.holders != o->references + 1 ||
        own.object.watches != o->watches)
        refuse("shares a Notification with a server or process outside the task");
    IMAGE_ADD(RECORD_NOTIFICATION, o->id, &own.object);
}

static enum memory_role role_of(const struct object *o)
{
    const bool is_shared = o->info.holders > o->references, is_foreign = is_shared || !is_in_tree(o->info.budget);
    const bool is_of_node = map_get(&capture.shown, o->id, 0);
    if (is_of_node && o->info.holders > o->references + 1) /* the name space holds it too */
        refuse("shares a mapped file in /tmp or /dev/shm with a process outside the task");
    if (o->role == MEMORY_PINNED || is_of_node)
        return is_of_node ? MEMORY_OF_NODE : MEMORY_PINNED;
    if (data_memory_is_saved(o))
        return MEMORY_OF_DATA;
    if (nfs_memory_is_saved(o))
        return MEMORY_OF_NET;
    if (o->info.memory.flags & MEMORY_DMA)
        refuse("has memory for a device");
    if (is_shared && o->has_live_view && !(o->info.traits & TRAIT_SEALED))
        refuse("shares a mapping with a process outside the task, or maps /data with the SDK of release 0.3");
    if (is_shared && o->has_handle && (!(o->info.traits & TRAIT_SEALED) || o->info.memory.bytes > WHOLE_BYTES_MAX))
        try_again("has a handle to memory that is not its own"); /* as while it maps a file or loads a program */
    return is_foreign && (o->info.traits & TRAIT_SEALED || !(o->has_handle || o->has_live_view)) ? MEMORY_FIXED
                                                                                                 : MEMORY_OWN;
}

/* Servers have released the pipes' rings and the sockets' views since the holders were counted. */
static void recount_holders(struct object *o)
{
    struct captured_handle own = {0};
    if (o->info.memory.flags == MEMORY_SHARED && o->info.holders > o->references &&
        found(kernel(OP_CAPTURE_HANDLE, os_process(), o->copy % (1u << HANDLE_INDEX_BITS), (uint64_t)&own, false)))
        o->info.holders = own.object.holders - 1;
}

static uint64_t save_memory(struct object *o)
{
    recount_holders(o);
    const struct memory_record record = {o->info, o->role = role_of(o)};
    IMAGE_ADD(RECORD_MEMORY, o->id, &record);
    const bool is_own = o->role == MEMORY_OWN || o->role == MEMORY_PINNED;
    return capture.final && is_own ? pages_save_memory(o->copy, 0, o->info.memory.bytes, o->id) : 0;
}

/* A restore loads all that is mapped privately, also where the task's node has loaded it on demand. */
static void check_mapped_size(void)
{
    uint64_t pages = 0;
    for (const struct view *v = views; v < views + view_count; v++)
        if (capture.objects[v->object].info.traits & TRAIT_SEALED)
            pages += (v->end - v->offset) / PAGE_BYTES;
    if (pages > (uint64_t)sysconf(_SC_PHYS_PAGES) / 4 * 3)
        refuse("has private mappings of files that are larger than three quarters of the node's memory");
}

uint64_t objects_save(void)
{
    uint64_t pages = 0;
    check_mapped_size();
    EACH_OBJECT (o) {
        const uint32_t type = o->info.type;
        const bool can_end = type == OBJECT_PROCESS || type == OBJECT_THREAD;
        if (type == OBJECT_REPLY || type > OBJECT_MEMORY)
            refuse("serves calls, or has a handle to a device or to the system");
        if (mover.journaled && type == OBJECT_ENDPOINT && o->info.traits == TRAIT_DEAD)
            refuse("has a handle to a server of its node that has ended");
        if (o->info.traits & TRAIT_DEAD || (can_end && o->info.end.cause))
            IMAGE_ADD(RECORD_ENDED, o->id, &o->info);
        else if (type == OBJECT_MEMORY)
            pages += save_memory(o);
        else if (type == OBJECT_NOTIFICATION)
            save_notification(o);
        else if (type != OBJECT_ENDPOINT && !is_in_tree(o->id))
            refuse("has a handle to a process, thread or Budget outside the task");
    }
    return pages;
}

/* A mapping of a MEMORY_FILE can grow, so that is saved whole. */
static bool is_saved_whole(const struct object *o)
{
    return o->has_handle || o->info.memory.flags & MEMORY_FILE;
}

void objects_save_fixed(void)
{
    EACH_OBJECT (o)
        if (o->role == MEMORY_FIXED && is_saved_whole(o))
            pages_save_fixed(o, 0, o->info.memory.bytes);
    for (const struct view *v = views; v < views + view_count; v++) {
        const struct object *o = &capture.objects[v->object];
        if (o->role == MEMORY_FIXED && !is_saved_whole(o))
            pages_save_fixed(o, v->offset, v->end);
    }
}

void objects_clear(void)
{
    EACH_OBJECT (o)
        if (o->copy)
            os_handle_close(o->copy);
    capture.count = view_count = 0;
    map_clear(&capture.index);
    map_clear(&capture.shown);
    map_clear(&known_views);
}
