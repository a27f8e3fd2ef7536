/* Builds a task's process tree from its checkpoint, below the first process that the job server has prepared. The tree
 * stays frozen. All handles that the mover makes on the way close when it ends. */
#include <abi/paging.h>
#include <abi/roles.h>
#include <errno.h>
#include <idl/control.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "barriers.h"
#include "direct.h"

static struct map handles; /* by id */
static struct map members; /* their new serials, by the old ones */
static handle_t task_budget;

void restored_set(uint64_t id, handle_t handle)
{
    map_set(&handles, id, 0, handle);
}

handle_t restored(uint64_t id)
{
    return (handle_t)map_get(&handles, id, 0);
}

static handle_t create(handle_t budget, enum object_type type, uint64_t a, uint64_t b, uint64_t c)
{
    handle_t handle;
    must(os_create(budget, type, a, b, c, &handle), "restore the task");
    return handle;
}

/* An object whose Budget has ended is on the task's own. */
static handle_t budget_for(uint64_t serial)
{
    return restored(serial) ? restored(serial) : task_budget;
}

/* ---- the process table ---- */

/* The clock goes on by the real time that has passed. */
static void mark_task(void)
{
    const uint64_t now = os_clock(CLOCK_ID_REALTIME_NS), saved = mover.header.realtime_ns;
    const uint64_t clock_ns = mover.header.monotonic_ns + (now > saved ? now - saved : 0);
    const struct task_mark mark = {mover.task, journal_mark(mover.journaled ? mover.base : 0),
                                   (int64_t)(clock_ns - os_clock(CLOCK_ID_MONOTONIC_NS))};
    must(control_freeze(mover.control, DEADLINE_NEVER, true), "freeze the task");
    must(kernel(OP_CAPTURE_MARK, task_budget, (uint64_t)&mark, true, 0).err, "set the task's clock");
}

static bool restore_member(const struct saved_member *saved)
{
    struct saved_member m = *saved;
    uint64_t serial;
    handle_t budget = HANDLE_NONE;
    m.tree = (uint32_t)map_get(&members, saved->tree, 0);
    if (map_get(&members, m.serial, 0) || (saved->tree && !m.tree))
        return false;
    must(server_load(mover.control, SAVED_MEMBER, 0, &m, sizeof m, HANDLE_NONE, &serial, &budget),
         "add the task's processes");
    map_set(&members, m.serial, 0, serial);
    if (budget)
        restored_set(record_of(saved)->owner, budget);
    if (m.is_first)
        task_budget = budget;
    return true;
}

static void restore_members(void)
{
    for (bool progress = true; progress;) {
        progress = false;
        IMAGE_EACH (const struct saved_member, m, RECORD_MEMBER, ANY_OWNER)
            progress |= restore_member(m);
    }
    mark_task();
}

/* ---- objects ---- */

handle_t make_ended(const struct captured_object *object)
{
    const handle_t budget = create(os_budget(), OBJECT_BUDGET, UINT64_MAX, 1, BUDGET_BY_USE);
    const handle_t process = create(budget, OBJECT_PROCESS, (uint64_t)"", 0, PRIORITY_NORMAL);
    handle_t handle = object->type == OBJECT_BUDGET ? budget : process;
    if (object->type != OBJECT_BUDGET && object->type != OBJECT_PROCESS)
        handle =
            create(budget, (enum object_type)object->type, object->type == OBJECT_THREAD ? process : PAGE_BYTES, 0, 0);
    if (object->type == OBJECT_PROCESS && object->end.cause)
        os_control(process, OP_PROCESS_KILL, object->end.cause, object->end.code, 0, 0);
    must(os_control(budget, OP_BUDGET_DESTROY, 0, 0, 0, 0).err, "restore the task");
    return handle;
}

static err_t write_to_memory(handle_t memory, uint64_t at, const void *bytes, uint32_t pages)
{
    err_t err = E_OK;
    uint64_t done;
    for (uint64_t offset = 0; !err && offset < pages * PAGE_BYTES; offset += PAGE_BYTES)
        err = os_memory_rw(memory, at + offset, (uint8_t *)bytes + offset, PAGE_BYTES, IPC_LEND_OUT, &done);
    return err;
}

/* MEMORY_SHARED outlives the mover's Budget. */
static handle_t restore_memory(const struct memory_record *m)
{
    const bool is_fixed = m->role == MEMORY_FIXED, is_file = m->object.memory.flags & MEMORY_FILE;
    handle_t memory = is_fixed ? received_fixed(m->object.serial) : HANDLE_NONE;
    if (!memory)
        memory = create(is_fixed ? os_budget() : budget_for(m->object.budget), OBJECT_MEMORY,
                        is_file ? PAGE_BYTES : m->object.memory.bytes,
                        m->object.memory.flags | (is_fixed ? MEMORY_SHARED : 0), 0);
    if (is_file)
        must(os_control(memory, OP_MEMORY_RESIZE, m->object.memory.bytes, 0, 0, 0).err, "restore the task's memory");
    pages_load(m->object.serial, write_to_memory, memory);
    if (m->object.traits & TRAIT_SEALED)
        must(os_control(memory, OP_MEMORY_SEAL, 0, 0, 0, 0).err, "restore the task's memory");
    return memory;
}

static handle_t memory_for(const struct memory_record *m)
{
    if (m->role == MEMORY_OF_DATA)
        return data_memory_restore(m->object.serial, mover.journaled ? mover.base : 0);
    if (m->role == MEMORY_OF_NET)
        return nfs_memory_restore(m->object.serial);
    if (m->role == MEMORY_OF_NODE)
        return node_memory(m->object.serial);
    return restore_memory(m);
}

static void restore_objects(void)
{
    IMAGE_EACH (const struct captured_object, o, RECORD_ENDED, ANY_OWNER)
        restored_set(record_of(o)->owner, make_ended(o));
    IMAGE_EACH (const struct memory_record, m, RECORD_MEMORY, ANY_OWNER)
        if (m->role != MEMORY_PINNED)
            restored_set(m->object.serial, memory_for(m));
    IMAGE_EACH (const struct captured_object, o, RECORD_NOTIFICATION, ANY_OWNER) {
        const handle_t n = create(budget_for(o->budget), OBJECT_NOTIFICATION, 0, 0, 0);
        restored_set(o->serial, n);
        os_signal(n, o->notification.bits);
        os_control(n, OP_NOTIFICATION_TIMER, o->notification.timer_ns, o->notification.timer_bits, 0, 0);
    }
}

/* ---- processes ---- */

static uint32_t rights_for(uint32_t access)
{
    return (access & VM_READ ? RIGHT_READ : 0) | (access & VM_WRITE ? RIGHT_WRITE : 0) |
           (access & VM_EXEC ? RIGHT_EXEC : 0);
}

/* What vm_protect may grant later comes from the rights of the handle. */
static void map_region(handle_t process, const struct captured_region *r)
{
    const uint32_t access = r->flags & ~(uint32_t)VM_PRIVATE, first = access || r->allowed ? access : VM_READ;
    const uint32_t flags =
        first | (r->flags & VM_PRIVATE) | VM_FIXED | VM_WRITE_EXEC | (r->allowed ? VM_CHANGEABLE : 0);
    handle_t memory = HANDLE_NONE;
    uint64_t at;
    if (r->memory.type)
        must(os_handle_dup(restored(r->memory.serial),
                           rights_for(first | r->allowed | (r->flags & VM_PRIVATE ? VM_READ : 0)), &memory),
             "map the task's memory");
    must(os_vm_map(process, memory, memory ? r->offset : 0, r->end - r->start, r->start, flags, &at),
         "map the task's memory");
    if (first != access)
        must(os_vm_protect(process, r->start, r->end - r->start, access), "map the task's memory");
    if (memory)
        os_handle_close(memory);
}

static void fill_ipc_buffer(handle_t process, const struct captured_region *r)
{
    struct captured_region made;
    const struct sys_result memory = kernel(OP_CAPTURE_REGION, process, r->start, (uint64_t)&made, true);
    must(memory.err, "restore a thread");
    pages_load(r->memory.serial, write_to_memory, (handle_t)memory.value);
    os_handle_close((handle_t)memory.value);
}

static err_t write_to_process(handle_t process, uint64_t at, const void *bytes, uint32_t pages)
{
    return kernel(OP_RESTORE_PAGES, process, at, (uint64_t)bytes, pages).err;
}

/* On a node with none of its CPUs, a thread runs on any. */
static void restore_affinity(handle_t thread, const struct thread_record *r)
{
    if (record_of(r)->bytes >= sizeof *r && os_control(thread, OP_THREAD_CPUS, (uint64_t)&r->affinity, true, 0, 0).err)
        os_control(thread, OP_THREAD_AFFINITY, UINT64_MAX, 0, 0, 0);
}

/* The scheduler has compared one of the two digests. */
static bool has_same_cpu_features(void)
{
    const uint64_t own = checkpoint_cpu_features();
    const struct process_record *p = image_find(RECORD_PROCESS, ANY_OWNER);
    return mover.header.cpu_features == (uint32_t)own ||
           (p && record_of(p)->bytes >= sizeof *p && p->usable_features == own >> 32);
}

static void create_process(const struct process_record *p)
{
    const uint64_t serial = p->process.serial;
    const handle_t process = create(budget_for(p->budget), OBJECT_PROCESS, (uint64_t)p->process.name,
                                    strlen(p->process.name), p->process.priority_max);
    restored_set(serial, process);
    IMAGE_EACH (const struct captured_thread, t, RECORD_THREAD, serial) {
        const handle_t thread = create(budget_for(t->budget), OBJECT_THREAD, process, t->ipc_address, t->priority);
        restored_set(t->serial, thread);
        must(kernel(OP_RESTORE_THREAD, thread, (uint64_t)t, (uint64_t)image_find(RECORD_VECTORS, t->serial), 0).err,
             "restore a thread");
        restore_affinity(thread, (const struct thread_record *)t);
    }
    IMAGE_EACH (const struct captured_region, r, RECORD_REGION, serial)
        (r->pinned ? fill_ipc_buffer : map_region)(process, r);
    if (mover.stream)
        received_adopt(serial, process);
    else
        pages_load(serial, write_to_process, process);
}

static void restore_handles(uint64_t serial)
{
    struct restored_handle *table = NULL;
    size_t count = 0;
    IMAGE_EACH (const struct handle_record, h, RECORD_HANDLE, serial) {
        if (count % 64 == 0)
            table = resize(table, (count + 64) * sizeof *table);
        if (h->id && !restored(h->id))
            fail(MOVER_DAMAGED, "its image lacks an object");
        table[count++] = (struct restored_handle){h->number, restored(h->id), h->rights};
    }
    must(kernel(OP_RESTORE_HANDLES, restored(serial), (uint64_t)table, count, 0).err, "restore the task's handles");
    free(table);
}

static void restore_signals(const struct captured_process *p)
{
    must(kernel(OP_RESTORE_PROCESS, restored(p->serial), (uint64_t)p, 0, 0).err, "restore a process");
    IMAGE_EACH (const struct captured_signal, s, RECORD_SIGNAL, p->serial)
        must(os_control(restored(s->thread ? s->thread : p->serial), s->thread ? OP_THREAD_SIGNAL : OP_PROCESS_SIGNAL,
                        (uint32_t)s->number, s->detail, 0, s->number >> 32)
                 .err,
             "restore a signal");
}

/* An alarm that is overdue may have ended a process already. */
static void start_process(const struct process_record *p)
{
    const struct saved_member *m = image_find(RECORD_MEMBER, p->budget);
    if (m && m->process && m->process == (uint32_t)p->process.serial)
        must(server_load(mover.control, SAVED_STARTED, map_get(&members, m->serial, 0), NULL, 0,
                         restored(p->process.serial), NULL, NULL),
             "start a process");
    IMAGE_EACH (const struct captured_thread, t, RECORD_THREAD, p->process.serial)
        if (t->position != THREAD_IS_NEW)
            (void)os_control(restored(t->serial), OP_THREAD_START, 0, 0, 0, 0);
}

static void restore_processes(void)
{
    IMAGE_EACH (const struct process_record, p, RECORD_PROCESS, ANY_OWNER)
        create_process(p);
    IMAGE_EACH (const struct process_record, p, RECORD_PROCESS, ANY_OWNER)
        restore_handles(p->process.serial);
    IMAGE_EACH (const struct captured_watch, w, RECORD_WATCH, ANY_OWNER) {
        const enum control_op op = image_find(RECORD_PROCESS, w->subject) ? OP_PROCESS_WATCH : OP_THREAD_WATCH;
        must(os_control(restored(w->subject), op, restored(w->notification), w->bits, w->also, 0).err,
             "restore a watch");
    }
}

static void read_image(void)
{
    int error = 0;
    if (mover.stream)
        receive_task();
    else
        error = image_read(mover.number);
    if (error)
        fail_to_read(error, "its image");
    if (mover.members)
        manifest_require();
    if (!has_same_cpu_features())
        fail(MOVER_FAILED, "the node has other CPU features");
}

/* 0: it is a single task, whose checkpoint's number has the allocation. */
static uint32_t saved_allocation(void)
{
    const uint32_t *allocation = image_find(RECORD_ALLOCATION, 0);
    if (mover.members && !allocation)
        fail_to_read(EBADMSG, "its image");
    return allocation ? *allocation : 0;
}

/* data_steps.h has the reasons for the barriers. */
void task_restore(void)
{
    read_image();
    nfs_files_restore();
    if (mover.journaled && !mover.is_exact)
        undo_prepare(mover.base);
    barrier_pass(BARRIER_CHECKED, saved_allocation());
    data_files_restore();
    barrier_pass(BARRIER_REOPENED, 0);
    if (mover.journaled)
        undo_finish(mover.base);
    barrier_pass(BARRIER_UNDONE, 0);
    pages_begin_loading();
    restore_members();
    layers_restore();
    sockets_create();
    nodes_restore();
    restore_objects();
    endpoints_restore(&members);
    restore_processes();
    nodes_finish();
    queues_finish();
    nfs_outputs_finish();
    sockets_note_pause();
    IMAGE_EACH (const struct process_record, p, RECORD_PROCESS, ANY_OWNER) {
        restore_signals(&p->process);
        start_process(p);
    }
}
