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
            arch_unlocked_abandon(f);                                                                                  \
        __asm__ volatile("");                                                                                          \
    } while (0)

always_inline struct thread *begin(struct trap_frame *f, struct cpu *cpu)
{
    REQUIRE(f->rdx == DEADLINE_NEVER);
    REQUIRE(arch_unlocked_begin(cpu));
    struct thread *t = cpu->current;
    REQUIRE(t->process->object.cpu == (uint8_t)cpu->index);
    REQUIRE(!t->pending);
    return t;
}

/* The comparison of generations also rejects bits above the 32 of a handle. */
always_inline struct handle_entry *entry_of(struct trap_frame *f, struct process *p, uint64_t handle)
{
    REQUIRE((uint16_t)handle < p->handles.capacity);
    struct handle_entry *h = handle_slot(&p->handles, (uint16_t)handle);
    REQUIRE(h->generation == handle >> HANDLE_INDEX_BITS);
    REQUIRE(h->object);
    return h;
}

always_inline struct endpoint *endpoint_of(struct trap_frame *f, const struct cpu *cpu, const struct handle_entry *h,
                                           uint32_t right)
{
    struct endpoint *e = container_of(h->object, struct endpoint, object);
    REQUIRE(h->rights & right);
    REQUIRE(e->object.type == OBJECT_ENDPOINT);
    REQUIRE(e->object.cpu == (uint8_t)cpu->index);
    REQUIRE(!e->object.dead);
    return e;
}

/* The last conditions. Copies the inline bytes once they hold. */
always_inline void commit(struct trap_frame *f, struct cpu *cpu, const struct thread *from, struct thread *to)
{
    const uint64_t tag = f->rsi;
    REQUIRE(sched_can_hand_over(cpu, to));
    REQUIRE((tag & 0xff0000) == 0); /* no flags */
    if (unlikely(tag > TAG(0xffff, IPC_WORDS_MAX, 0, 0))) {
        REQUIRE(tag_is_plain(tag));
        copy_bytes(from, to, TAG_BYTES(tag));
    }
    cpu->counters[COUNTER_FASTPATH]++;
}

void sys_call_unlocked(struct trap_frame *f)
{
    struct cpu *cpu = cpu_this();
    struct thread *t = begin(f, cpu);
    struct call *c = &t->call;
    const struct handle_entry *h = entry_of(f, t->process, f->rdi);
    struct endpoint *e = endpoint_of(f, cpu, h, RIGHT_CALL);
    uint64_t badge = 0;
    if (h->gate) {
        REQUIRE(!h->gate->revoked);
        badge = h->gate->badge;
    }
    REQUIRE(!e->guard);
    REQUIRE(!list_empty(&e->receivers));
    struct thread *r = container_of(e->receivers.next, struct thread, wait_node);
    struct process *p = r->process;
    REQUIRE(p->object.cpu == (uint8_t)cpu->index);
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
    cpu->unlocked_replies++;
    received->rdx = c->badge = badge;
    received->rdi = c->reply.handle = handle_slot_take(&p->handles, &c->reply.object, NULL, REPLY_RIGHTS);
    t->wait = WAIT_CALL;
    sched_hand_over(cpu, t, r);
}

void sys_reply_recv_unlocked(struct trap_frame *f)
{
    struct cpu *cpu = cpu_this();
    struct thread *t = begin(f, cpu);
    struct process *p = t->process;
    const struct handle_entry *h = entry_of(f, p, f->r15);
    struct endpoint *e = endpoint_of(f, cpu, h, RIGHT_RECV);
    REQUIRE(!h->gate);
    REQUIRE(list_empty(&e->callers));
    REQUIRE(list_empty(&e->closed));
    REQUIRE(!e->bound || !e->bound->bits);
    const uint64_t handle = f->rdi;
    struct handle_entry *reply = entry_of(f, p, handle);
    struct call *c = container_of(reply->object, struct call, reply.object);
    REQUIRE(&c->reply != &cancelled_reply);
    REQUIRE(c->reply.object.type == OBJECT_REPLY);
    REQUIRE(c->endpoint == e);
    struct thread *caller = c->thread;
    REQUIRE(caller);
    REQUIRE(caller->process->object.cpu == (uint8_t)cpu->index);
    REQUIRE(caller->state == THREAD_WAITING);
    commit(f, cpu, t, caller); /* only a plain call rests, so it is no fault and has lent nothing */

    handle_slot_release(&p->handles, reply, (uint16_t)handle);
    c->state = CALL_IDLE;
    reply_end(c);
    cpu->unlocked_replies--;
    c->endpoint = NULL;
    e->object.refs--;     /* not the last: `h` has one */
    f->rdi = HANDLE_NONE; /* unless a message comes */
    list_append(&e->receivers, &t->wait_node);
    t->wait = WAIT_QUEUE;
    sched_hand_over(cpu, t, caller);
}
