/* call and reply_recv without the kernel lock, so that independent pairs of processes run in parallel.
 *
 * This is the fast path of ipc_sys.c with more conditions: no deadline on either side, no rival for the CPU, and both
 * processes and the endpoint claimed by this CPU. A claim is checked before anything that it protects is read. Nothing
 * changes until every condition holds; otherwise the system call starts again under the lock. */
#include <kernel/syscall.h>

#include "ipc_local.h"

/* The barrier keeps each test one compare and branch; the compiler's merged tests are longer. */
#define REQUIRE(condition)                                                                                             \
    do {                                                                                                               \
        if (unlikely(!(condition)))                                                                                    \
            arch_unlocked_abandon();                                                                                   \
        __asm__ volatile("");                                                                                          \
    } while (0)

always_inline struct cpu *begin(const struct trap_frame *f)
{
    struct cpu *cpu = cpu_this();
    REQUIRE(f->rdx == DEADLINE_NEVER);
    REQUIRE(arch_unlocked_begin(cpu));
    return cpu;
}

always_inline struct process *process_of(uint8_t id, const struct thread *t)
{
    struct process *p = t->process;
    REQUIRE(p->object.cpu == id);
    return p;
}

/* The comparison of generations also rejects bits above the 32 of a handle. */
always_inline struct handle_entry *entry_of(struct process *p, uint64_t handle)
{
    uint32_t index = (uint16_t)handle;
    REQUIRE(arch_index_below(&index, &p->handles.capacity));
    struct handle_entry *h = handle_slot(&p->handles, index);
    REQUIRE(h->generation == handle >> HANDLE_INDEX_BITS);
    return h;
}

always_inline struct endpoint *endpoint_of(uint8_t id, const struct handle_entry *h, uint32_t right)
{
    struct object *o = h->object;
    REQUIRE(o);
    REQUIRE(h->rights & right);
    REQUIRE((o->type | o->dead << 8) == OBJECT_ENDPOINT); /* one comparison for both */
    REQUIRE(o->cpu == id);
    return container_of(o, struct endpoint, object);
}

/* The last conditions. Copies the inline bytes once they hold. */
always_inline void commit(struct trap_frame *f, struct cpu *cpu, const struct thread *from, struct thread *to)
{
    REQUIRE(sched_can_hand_over(cpu, to));
    REQUIRE((f->rsi & 0xff0000) == 0); /* no flags */
    if (unlikely(f->rsi > TAG(0xffff, IPC_WORDS_MAX, 0, 0))) {
        const uint64_t tag = opaque(f)->rsi;
        REQUIRE(tag_is_plain(tag));
        copy_bytes(from, to, TAG_BYTES(tag));
    }
}

void sys_call_unlocked(struct trap_frame *f)
{
    struct cpu *cpu = begin(f);
    const uint8_t id = cpu->section_id;
    struct thread *t = cpu->current;
    REQUIRE(!t->attention);
    struct call *c = &t->call;
    const struct handle_entry *h = entry_of(process_of(id, t), f->rdi);
    struct endpoint *e = endpoint_of(id, h, RIGHT_CALL);
    const struct gate *gate = h->gate;
    c->badge = 0; /* unused while the thread has no call */
    if (gate) {
        REQUIRE(!gate->revoked);
        c->badge = gate->badge;
    }
    REQUIRE(!e->guard);
    struct list *first = e->receivers.next;
    REQUIRE(first != &e->receivers);
    struct thread *r = container_of(first, struct thread, wait_node);
    struct process *p = process_of(id, r);
    REQUIRE(p->handles.free);
    REQUIRE(!p->ending);
    REQUIRE(c->reply.object.serial % REPLY_SERIAL_BATCH != 0);
    commit(f, cpu, t, r);

    struct trap_frame *received = r->arch.frame;
    list_remove(&r->wait_node);
    e->object.refs++;
    c->endpoint = e;
    c->tag = f->rsi;
    c->state = CALL_DELIVERED;
    c->has_reply = true;
    c->reply.object.serial++;
    c->reply.holder = p;
    cpu->unlocked_calls++;
    received->rdx = c->badge;
    received->rdi = c->reply.handle = handle_slot_take(&p->handles, &c->reply.object, NULL, REPLY_RIGHTS);
    sched_hand_over(cpu, t, WAIT_CALL, r);
}

void sys_reply_recv_unlocked(struct trap_frame *f)
{
    struct cpu *cpu = begin(f);
    const uint8_t id = cpu->section_id;
    struct thread *t = cpu->current;
    REQUIRE(!t->attention);
    struct process *p = process_of(id, t);
    const struct handle_entry *h = entry_of(p, f->r15);
    struct endpoint *e = endpoint_of(id, h, RIGHT_RECV);
    REQUIRE(!h->gate);
    REQUIRE(list_empty(&e->callers));
    REQUIRE(list_empty(&e->closed));
    REQUIRE(!e->bound || !e->bound->bits);
    const uint64_t handle = f->rdi;
    struct handle_entry *reply = opaque(entry_of(p, handle));
    struct object *named = reply->object;
    REQUIRE(named);
    struct call *c = container_of(named, struct call, reply.object);
    REQUIRE(c->reply.object.type == OBJECT_REPLY);
    REQUIRE(c->endpoint == e); /* also rejects cancelled_call */
    struct thread *caller = c->thread;
    REQUIRE(caller);
    REQUIRE(caller->process->object.cpu == id);
    commit(f, cpu, t, caller); /* only a plain call rests, so it is no fault and has lent nothing */

    handle_slot_release(&p->handles, reply, (uint16_t)handle);
    c->state = CALL_IDLE;
    reply_end(c);
    cpu->unlocked_replies++;
    c->endpoint = NULL;
    e->object.refs--;     /* not the last: `h` has one */
    f->rdi = HANDLE_NONE; /* unless a message comes */
    list_append(&e->receivers, &t->wait_node);
    sched_hand_over(cpu, t, WAIT_QUEUE, caller);
}
