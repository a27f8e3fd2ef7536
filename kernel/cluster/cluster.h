/* The cluster service mounted in the kernel: what its files share.
 *
 * One kernel thread owns the node (node.h) and works without the kernel lock. Calls, attaching servers and processes
 * that end leave things for it in `inbox`, under the kernel lock, and wake it; it takes the lock for each short
 * exchange. */
#pragma once

#include <base/list.h>
#include <base/mem.h>
#include <base/msg.h>
#include <base/ring.h>
#include <kernel/debug.h>
#include <kernel/ipc.h>
#include <kernel/memory.h>
#include <kernel/mm.h>
#include <kernel/object.h>
#include <kernel/process.h>
#include <kernel/sched.h>

#include "remote/remote.h"
#include "service/authority.h"
#include <node/node.h>
#include <tables/tree.h>

/* The kernel lock from the cluster thread. */
static inline uint64_t cluster_enter(void)
{
    uint64_t flags = arch_irq_save();
    kernel_lock();
    return flags;
}
static inline void cluster_leave(uint64_t flags)
{
    kernel_unlock();
    arch_irq_restore(flags);
}

/* A shared Memory with two rings, and the Notifications beside it. */
struct channel {
    struct memory *memory;                        /* a reference; NULL: not attached */
    struct notification *to_server, *from_server; /* references */
    struct ring_end out, in;
};

/* What the network server did that only a broken or hostile one does. */
struct carrier_faults {
    uint64_t count, said_ns;
};

/* Things that others left for the thread; kernel lock. */
struct inbox {
    struct list requests;             /* struct request.node: new ones */
    struct list gathered;             /* struct request.node: gets that share the next read-index round */
    bool gathering;                   /* a round is in flight */
    struct list dropped;              /* struct held.node: lock handles that are gone */
    struct list ended;                /* struct owner.node: processes that ended */
    struct list cancelled;            /* struct request.cancel_node */
    struct channel peer_new, log_new; /* attached, not yet taken over */
    uint64_t log_state;
    bool woken;
    bool writes_wait; /* the thread sleeps, and cluster_round_follows() */
    struct wait_queue sleep;
};

/* A process that has something in the tables. Kept until its end is applied. */
struct owner {
    struct list node; /* in inbox.ended, later in cluster.ending */
    struct list all;  /* in cluster.owners, while it lives */
    uint64_t serial;
    const struct process *process; /* while it is in cluster.owners */
    bool proposed;
    uint64_t token;
};

/* Of these a process has at most so many, lest it take the room of all. */
#define CLUSTER_NAMES_PER_PROCESS  64u
#define CLUSTER_GUARDS_PER_PROCESS 64u

struct service_op; /* service_private.h */

/* What a request waits for. */
enum phase {
    PHASE_NEW = 0,
    PHASE_PROPOSED, /* its proposal to be applied; goes on without its caller */
    PHASE_READ,     /* leave to read */
    PHASE_ASK_READ, /* a leader to ask for that */
    PHASE_QUEUED,   /* its lock */
    PHASE_FINDING,  /* another node's answer */
    PHASE_FOUND,    /* it is here: found_err, refs[0] */
    PHASE_ADVISING, /* the leader's next question about the voters */
    PHASE_WAITING   /* something that is looked for in each round */
};

/* A request that the thread works on. */
struct request {
    struct list node; /* in cluster.requests */
    struct list cancel_node;
    struct call *call;            /* NULL: the caller gave up. Kernel lock */
    uint64_t token;               /* of its proposal or read; unique */
    bool taken;                   /* by the thread, out of the inbox. Kernel lock */
    bool unsent;                  /* PHASE_PROPOSED, and nobody has the proposal but this node. Kernel lock */
    uint32_t op;                  /* enum cluster_ops */
    struct permissions permitted; /* of the handle that it came by */
    const struct service_op *rule;
    enum phase phase;
    err_t found_err;
    uint64_t process_id;             /* of the caller, as the whole cluster names it */
    uint64_t ticket;                 /* LOCK: what it waits with */
    uint64_t granted;                /* LOCK: the fence of a grant that may be lost again; 0: none */
    struct held *held;               /* LOCK, SESSION_OPEN: room for what it will be, handle or release; NULL: used */
    uint64_t published;              /* NAME_REGISTER */
    uint64_t give_up_ns;             /* PHASE_ASK_READ */
    uint64_t serial;                 /* of the calling process */
    struct tables_position position; /* WATCH_NEXT: nothing before it is of interest */
    uint32_t state;                  /* WAIT_STATE */
    bool offers;                     /* KEY: a key, with its proposal */
    struct msg in;                   /* the message as it came; handles are indices + 1 into refs */
    handle_t in_handles[IPC_HANDLES_MAX];
    struct handle_ref refs[IPC_HANDLES_MAX];
    uint8_t bytes[]; /* TAG_BYTES(in.tag) */
};

/* A lock held through a handle: an endpoint of its own. Kernel lock for all but node, token and session, which are the
 * thread's once the handle is gone. */
struct held {
    struct list node;
    struct tree_node by_fence; /* in cluster.held, while there is a handle and it is not over */
    struct tree_number number; /* the fence, as its name there */
    uint64_t ticket, token;
    uint64_t session; /* not a lock, but a session that nobody asks for any more */
    struct endpoint *endpoint;
    uint64_t serial; /* of the process here that acquired it; 0: none */
    bool for_clients;
    struct ipc_fence fence;
    struct list waiters; /* struct call.node: they are told when the lock is not held any more */
    err_t over;          /* E_OK: it is held; E_STALE_FENCE: it is lost; E_GONE: it was given back by unlock */
};

/* A name that a process here gave to an endpoint. It is taken out when the endpoint ends. */
struct named {
    struct list node;        /* in cluster.names */
    uint64_t number, serial; /* under which peers reach the endpoint; of the process */
    bool decided;            /* it is in the tables: it was registered */
    bool unwanted;           /* but who asked for that was told that the outcome is not known */
    uint64_t token;          /* of the proposal that takes it out; 0: none */
    uint32_t name_bytes;
    char name[TABLES_NAME_MAX];
};

struct answer {
    struct msg msg;
    uint8_t *bytes; /* IPC_BYTES_MAX */
    handle_t handles[IPC_HANDLES_MAX];
    struct handle_ref refs[IPC_HANDLES_MAX];
};

struct cluster {
    struct inbox inbox;
    struct endpoint *service;
    struct budget *budget;
    struct node_config config;
    bool configured;          /* there is a cluster name and a key */
    const char *unconfigured; /* why not, in words */
    bool key_awaited;         /* nothing else is missing */
    struct node *node;        /* NULL until the network card's address is known */
    struct channel peer, log;
    struct carrier_faults malformed, broken; /* the network server's: records that are none; rings that cannot be */
    struct list requests, owners, ending, releasing;
    struct list names;       /* struct named */
    struct list guarded;     /* guards.c */
    uint64_t guarded_at;     /* revision of the requests that the guards were raised by */
    struct tree held;        /* struct held.by_fence, marked unless it is held for clients; kernel lock */
    uint64_t lease_until_ns; /* as the node said last; kernel lock */
    bool frozen;             /* processes that hold locks are, since the lease may be over. Kernel lock */
    bool held_since;         /* and another was granted since. Kernel lock */
    uint64_t next_token, token_before_round;
    uint32_t own_number;
    uint64_t load_due_ns, idle_ns, idle_since_ns;
    uint64_t restart_ns; /* of this machine, since its log was given up; 0: no */
    struct {
        enum cluster_power how; /* 0: nobody has asked */
        uint64_t due_ns;
    } power;
    uint8_t *answer_bytes; /* room for the answer being made */
    uint8_t *log_bytes;    /* an answer of logstore being read */
};
extern struct cluster cluster;

void cluster_wake(void); /* kernel lock held */
void cluster_try_open(void);

/* mount_config.c */
void cluster_configure(void);
bool cluster_take_key(const uint8_t key[32]); /* by hand, for a node that was given none; false: it needs none */
/* The own id, and the own place among the voters, now that the card's address is known. */
void cluster_identify(const uint8_t mac[6]);

/* rings.c */
err_t cluster_attach_peer(struct memory *m, struct notification *to, struct notification *from);
err_t cluster_attach_log(struct memory *m, struct notification *to, struct notification *from, uint64_t state);
void cluster_rings_take(void);      /* what was newly attached; what has ended */
void cluster_rings_introduce(void); /* tells the node, just opened, of what is attached */
void cluster_rings_receive(void);
void cluster_rings_send(void);
bool cluster_rings_quiet(void); /* nothing waits in them; the servers will signal. Kernel lock held */
bool cluster_log_put(void *context, const struct log_message *request, const void *data);

/* service.c */
void cluster_service_init(void);
void cluster_service_run(void);
bool cluster_round_follows(void); /* kernel lock held */
/* a NULL when err; r is gone afterwards. False: it did not reach the caller. */
bool cluster_answer(struct request *r, err_t err, struct answer *a);
void cluster_proposed(void *context, uint64_t token, const struct tables_result *result);
void cluster_members_answered(void *context, uint64_t token, err_t err, const char *words);
void cluster_consult(void *context, const struct members_question *question);
bool cluster_sending(void *context, uint64_t token, bool sends);
void cluster_readable(void *context, uint64_t token, err_t err);
struct request *cluster_request(uint64_t token);

/* service_ops.c, and service_private.h for what lies behind it */
void cluster_begin(struct request *r);                                      /* a new request */
void cluster_finish(struct request *r, const struct tables_result *result); /* its proposal was applied */
void cluster_read(struct request *r);                                       /* its read may be done */
void cluster_recheck(struct request *r);                                    /* WAIT_STATE */
void cluster_cancel(struct request *r);                                     /* the caller gave up */

/* owners.c: processes, and the locks that handles hold */
void cluster_free(void *block, size_t bytes); /* kfree() from the thread */
err_t cluster_own(struct call *c);            /* the caller's process has something from now on. Kernel lock held */
void cluster_owners_run(void);
bool cluster_process_ending(uint64_t serial); /* its end is proposed, or will be. Kernel lock held */
/* Room for a lock or session, which nothing may refuse once it is granted, and to let go of it. */
bool cluster_take_held(struct request *r);
void cluster_release_ticket(struct request *r, uint64_t ticket); /* nobody wants that place in the line any more */
void cluster_release_session(struct held *room, uint64_t session);
void cluster_locks_run(void); /* grants that waited for the lease; waits that are in vain */
void cluster_event(void *context, const struct tables_event *event);
void cluster_replaced(void *context);
bool cluster_owner_proposed(uint64_t token);

/* service_power.c */
void cluster_power_run(void);
void cluster_power_button(void); /* kernel lock held */

/* service_names.c: names that processes here gave. The kernel lock is not held */
void cluster_names_run(void);
void cluster_name_proposed(uint64_t token);
void cluster_name_gone(uint64_t number); /* the tables have it no more */
void cluster_names_recheck(void);        /* they came from a snapshot */

/* guards.c: who is told by this node that a lock is held, and then receives, gets no call under an earlier grant */
void cluster_guards_see(const struct ipc_fence *granted);
void cluster_guards_run(void); /* what the tables say now */

/* held.c: handles of locks, and what becomes of who holds them when the lease may be over */
void cluster_lock_id(struct tables_text name, uint64_t id_out[2]);
/* The lock of that request, which waited with r->ticket: r->held becomes it. Kernel lock held. */
err_t cluster_held_make(struct request *r, const struct ipc_fence *fence, struct handle_ref *out);
void cluster_held_end(uint64_t fence, err_t why); /* see struct held.over: its handle is no right to act any more */
void cluster_held_recheck(void);                  /* the tables came from a snapshot */
void cluster_held_run(void);
uint64_t cluster_held_deadline(void);
