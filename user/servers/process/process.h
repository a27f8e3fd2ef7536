/* The process server: the table of this node's processes, and what is known of those not started yet. One thread
 * serves; it never reads files, since a program outside the bundle is loaded by bin/loader in its own process. */
#pragma once

#include <abi/ids.h>
#include <abi/monitor.h>
#include <abi/pids.h>
#include <abi/process.h>
#include <abi/roles.h>
#include <abi/signal.h>
#include <abi/startup.h>
#include <base/process_table.h>
#include <bundle/tree.h>
#include <idl/capture.h>
#include <idl/control.h>
#include <idl/file.h>
#include <idl/flocks.h>
#include <idl/process.h>
#include <os/serve.h>

#define CHILDREN_MAX     PROCESS_TABLE_MAX /* three handles each */
#define PREPARATIONS_MAX 512u
#define CALLER_RIGHTS    (RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO)
#define STRINGS_MAX      (STARTUP_BYTES_MAX - 4096u)
#define BIT_CHILDREN     48u /* a child's end sets bit (its index modulo this) */
#define BIT_SAMPLE       (1ull << 50)
#define BIT_SERVER_ENDED (1ull << 53)

enum child_state {
    CHILD_FREE = 0,
    CHILD_PREPARING,
    CHILD_CREATED /* by fork or posix_spawn, not attached yet */,
    CHILD_RUNNING,
    CHILD_ENDED
};

struct child {
    uint8_t state;
    bool attached;          /* ends when its owner's handle is gone */
    bool owned;             /* the handle that `prepare` gave is still somewhere */
    bool keep;              /* nobody owns it, but its end is kept for whoever asks (found again after a restart) */
    bool root;              /* of a tree: made by `prepare`; the Budgets of its descendants are inside its own */
    bool terminating;       /* control.terminate was called: its end leaves its descendants alone */
    bool departing;         /* see SAVED_DEPARTURE */
    bool fenced;            /* runs under a lock or lease */
    bool is_beyond_share;   /* see reserve.c */
    uint32_t user;          /* abi/roles.h */
    uint32_t serial;        /* of its process id, and label of its Budget */
    uint32_t stamp;         /* in its badges, which can outlast the entry by many rounds of serials */
    uint32_t kernel_serial; /* of its Process, since it runs: what the tables of the cluster know it by */
    uint32_t cause, code;
    uint64_t detail;
    uint64_t owner_node;
    uint64_t memory_bytes; /* its Budget */
    uint32_t priority;
    handle_t budget, process;
    struct preparation *preparation; /* until it runs */
    handle_t start_reply;            /* of `start`, while bin/loader works */

    struct child *tree; /* the root whose Budget holds its own; NULL: none */
    uint32_t members;   /* children whose `tree` it is */
    uint32_t tree_flags, cpu_millis;
    uint32_t memory_kills; /* of control.memory_kills */
    uint64_t cpu_ns, host_ns, faults,
        peak_bytes; /* of the children that it waited for; once it has ended, its own too */
    uint64_t started_ns;
    uint64_t budget_serial; /* of a task's first process; it outlasts the Budget */

    uint32_t pid, parent; /* parent 0: nobody calls waitpid for it */
    uint32_t group, session;
    uint32_t origin; /* the node that these two came from, 0 for this one: it tells pids without a node apart */
    uint32_t home;   /* the serial of its movable task's first process, or 0. Pids relate only processes of one home */
    uint32_t child_options;
    uint8_t subreaper, orphan_signal, orphan_group; /* enum process_option */
    uint32_t foreground; /* of the session that it leads: the group that last asked for the terminal's signals */
    uint32_t stop_changes, stop_signal;
    bool change_unreported; /* its parent has not seen the latest stop or continuation */
    bool stop_ordered;      /* by its owner, who needs no report */
    handle_t signals;       /* its group's Notification, if a terminal asked for one */
    handle_t terminal;      /* of the session that it leads */
    handle_t stops;         /* of control.stops */
    char command[64];

    struct child *core_partner; /* a crashed process and the writer of its core file point at each other */
    uint8_t crash_signal;
    bool dumped;

    struct examination { /* the last one whose handles were found sufficient; see examiners.c */
        uint64_t examiner, examiner_program, program;
    } examined;
    bool was_followed;    /* by tracing.follow */
    uint32_t exec_thread; /* the tracee that has last begun an exec */
};

/* What `arguments` and `give` have told. */
struct preparation {
    uint32_t argc, envc;
    uint32_t taken; /* strings so far: argc, then envc, then the directory */
    uint32_t arguments_bytes, environment_bytes, bytes;
    handle_t handles[STARTUP_HANDLES];
    char path[PROCESS_PREPARE_PATH_MAX + 1];
    char strings[STRINGS_MAX + PROCESS_PREPARE_PATH_MAX + 1]; /* bin/loader also gets the path */
};

/* A program's file, ready to be mapped. */
struct image {
    handle_t memory;
    uint64_t offset; /* in the Memory */
    const void *bytes;
    uint64_t length;
};

struct process_server_state {
    handle_t endpoint, notification, jobs_budget, bundle_memory;
    struct bundle_tree bundle;
    uint32_t node;
    uint64_t started;    /* entries made so far */
    uint32_t capacity;   /* scales with memory */
    uint32_t count, end; /* of children in use; none is at `end` or above */
    struct child children[CHILDREN_MAX];
};

extern struct process_server_state server_state;

/* Badges: 0 the process service; index + 1 a child's owner; the same with BADGE_FOUND somebody who found it by number.
 * The bits of badge_of_user() may be added to any of them. */
#define BADGE_STAMP_SHIFT 33
#define BADGE_STAMPS      (1u << 25)
#define BADGE_FOUND       (1ull << 32)
#define BADGE_SELF        (1ull << 60) /* the process itself */
#define BADGE_SHARED      (1ull << 59) /* with an index: a token of process.shared */
#define BADGE_REFERENCE   (1ull << 58) /* see references.c. Bit 61 is WATCH_SET_BADGE */

static inline struct child *child_from(struct child *c)
{
    for (; c < server_state.children + server_state.end; c++)
        if (c->state != CHILD_FREE)
            return c;
    return NULL;
}
#define for_each_child(c) for (struct child *c = child_from(server_state.children); c; c = child_from(c + 1))

static inline bool child_is_service(const struct child *c)
{
    return c->serial < PROCESS_SERIAL_FIRST;
}

static inline struct ended_usage child_usage(const struct child *c)
{
    return (struct ended_usage){c->cpu_ns, c->host_ns, c->faults, c->peak_bytes};
}

/* children.c */
/* A new entry that leads a session of its own. Serial 0: the next one. NULL: the table is full. */
struct child *child_add(enum child_state state, uint32_t serial);
/* Puts it into the tree, session and group of who starts it. */
void child_inherit(struct child *c, struct child *starter);
err_t child_make_budget(struct child *c);
void child_drop_budget(struct child *c);
/* Takes over the handle of its Process. */
void child_running(struct child *c, handle_t process);
err_t child_mint(const struct child *c, uint64_t kind, handle_t *out);
struct child *child_by_badge(uint64_t badge);
/* The process that `viewer`, which may be NULL, knows by this pid. */
struct child *child_by_pid(const struct child *viewer, uint32_t pid);
struct child *child_calling(const struct request *r); /* NULL: the caller is not a known process */
uint32_t caller_user(const struct request *r);
/* Only an admin may signal and end the processes of another user id. */
bool caller_may_disturb(const struct request *r, const struct child *c);
bool child_is_within(const struct child *c, const struct child *root);
bool child_is_wanted(const struct child *c); /* it runs, or somebody may ask how it ended */
struct child *child_make(const char *path, uint32_t flags, uint64_t owner_node);
uint32_t child_index(const struct child *c);
struct child *child_by_serial(uint32_t serial);
uint64_t child_id(const struct child *c);
/* It also knows a process by what that finds in its startup block. */
struct child *child_by_id(uint64_t id);
uint32_t own_node(void); /* 0: not known yet */
err_t child_kill(struct child *c, uint32_t code);
/* Its Process has ended, or it never came to run. */
void child_ended(struct child *c, uint32_t cause, uint32_t code, uint64_t detail);
void child_forget_if_unwanted(struct child *c);
void child_owner_gone(struct child *c);
/* Looks which of the children that share these bits have ended. */
void children_check(uint64_t bits);
/* For one that may have crashed before this server watched it. */
void child_check_soon(const struct child *c);
/* The label of its Budget below `jobs`. */
uint64_t child_label(const struct child *c);

/* saved.c. Of a task's first process, also after its end; else 0. */
uint64_t child_share(const struct child *first);

/* serials.c */
void serials_start(uint32_t restarts); /* of this server since the boot */
uint32_t serial_take(void);
uint32_t serial_last(void);

/* crashes.c */
void crash_noticed(struct child *c, uint32_t signal);
void crash_partner_ended(struct child *ended);

/* recover.c */
/* Stores its relations in the kernel for the next process server. */
void child_save(const struct child *c);
/* Takes over what an earlier process server of this node left running. */
void children_recover(void);

/* ends.c */
void end_save(const struct child *c);
void end_forget(const struct child *c);
void ends_recover(void); /* first of all */

/* words.c: the strings of `arguments`. */
err_t words_append(struct preparation *p, const char *strings, uint32_t bytes, uint32_t argc, uint32_t envc);

/* start.c */
err_t child_start(struct child *c, const struct image *image);
/* The bundle's file at this path, if it has one. */
/* As bundle_image, for a program that needs no loader: neither a script nor a Linux program. */
bool bundle_program(const char *path, struct image *image_out);
bool bundle_image(const char *path, struct image *image_out);
err_t child_start_loader(struct child *c);
struct preparation *preparation_take(void);
void preparation_free(struct child *c);

#define PROCESS_HANDLER(op)                                                                                            \
    err_t serve_##op(struct request *r, const struct process_##op##_in *in, struct process_##op##_out *out)

/* family.c: parents and children. */
PROCESS_HANDLER(introduce);
PROCESS_HANDLER(create);
PROCESS_HANDLER(attach);
PROCESS_HANDLER(wait);
PROCESS_HANDLER(child_options);
PROCESS_HANDLER(collect);
PROCESS_HANDLER(option);
/* Answers process.wait, or process.collect. False: a child that is meant has nothing to report yet. */
bool family_answer(struct child *parent, const struct process_wait_in *in, bool with_usage, handle_t reply);
void family_check_stop(struct child *c);
void family_ended(struct child *c);

/* flocks.c */
PROCESS_HANDLER(flock);
PROCESS_HANDLER(flock_needed);
extern const struct flocks_server flocks_handlers;
void flocks_recover(void); /* at the start */
void flocks_sweep(void);   /* at BIT_SERVER_ENDED */

/* groups.c: process groups, sessions and signals. */
PROCESS_HANDLER(signal);
PROCESS_HANDLER(signal_extended);
PROCESS_HANDLER(identity);
PROCESS_HANDLER(set_group);
PROCESS_HANDLER(new_session);
PROCESS_HANDLER(group_signals);
PROCESS_HANDLER(set_terminal);
PROCESS_HANDLER(terminal);
bool child_is_in_group(const struct child *c, uint32_t group, const struct child *viewer); /* `viewer` may be NULL */
bool caller_may_signal(const struct request *r, const struct child *c);
bool caller_may_send(const struct request *r, const struct child *c, uint32_t number); /* also by its nominal ids */
bool child_is_departing(const struct child *c); /* its task is in the pause of a move, and takes no signals */
void child_signal(const struct child *c, uint32_t number, uint64_t detail);
void group_listen(struct child *c); /* subscribes it to the terminal signals of its group */
void group_hang_up(const struct child *ended);

/* open_files.c */
PROCESS_HANDLER(descriptor);
PROCESS_HANDLER(known_descriptor);
PROCESS_HANDLER(position);
PROCESS_HANDLER(directory);
PROCESS_HANDLER(region);
PROCESS_HANDLER(name_space);
bool children_share_login(const struct child *a, const struct child *b); /* or a task, or an `allow` command */

/* monitor.c, activity.c, nice.c */
bool child_read(const struct child *c, uint64_t address, void *to, uint64_t bytes);
PROCESS_HANDLER(pids);
PROCESS_HANDLER(details);
PROCESS_HANDLER(part);
PROCESS_HANDLER(thread);
PROCESS_HANDLER(switches);
PROCESS_HANDLER(activity);
PROCESS_HANDLER(nice);
bool child_is_shown(const struct child *c); /* it runs, or its parent has not waited for it yet */
struct child *child_shown(const struct request *r, uint32_t pid);
struct child *child_of_thread(const struct request *r, uint32_t id); /* as child_shown, for the id of any thread */
uint32_t child_pid_for(const struct child *c, const struct child *viewer);
void activity_sample(void); /* at the start, and at each BIT_SAMPLE */

/* tracees.c */
/* A stop or an end for process.collect. E_AGAIN: a tracee that is meant has none yet. E_NO_CHILD: none is meant. */
err_t tracees_collect(const struct child *tracer, const struct process_wait_in *in, struct process_wait_out *out,
                      const struct child **process_out); /* NULL if the thread has ended */
/* It has stopped or continued. True: its parent learns that as its tracer. */
bool tracees_stop_changed(const struct child *c);
void tracees_continued(const struct child *c); /* SIGCONT cancels a tracer's SIGSTOP too */
void tracees_process_ended(const struct child *c);
enum trace_part { IS_UNINVOLVED, IS_TRACEE, IS_TRACER };
enum trace_part child_part_in_trace(const struct child *c);

/* topology.c */
PROCESS_HANDLER(topology);
PROCESS_HANDLER(affinity);

/* references.c */
PROCESS_HANDLER(reference);
PROCESS_HANDLER(referent);
struct child *reference_target(uint64_t badge);             /* NULL: its entry is gone */
err_t reference_mint(const struct child *c, handle_t *out); /* NULL: for a process whose entry is gone */
void reference_closed(uint64_t badge);
void references_update(void);
extern const struct file_server reference_handlers;
extern const struct watch_ops reference_watch_ops;

/* reserve.c */
PROCESS_HANDLER(reserve);
/* The only way to change these two fields, since each user's entries are counted. */
void child_set_user(struct child *c, uint32_t user, bool is_beyond_share);
bool table_is_rationed(void);
/* False if the table is nearly full, and what is left is not for this caller. The result in *beyond_share_out
 * belongs into the new child. */
bool caller_may_add_process(const struct request *r, bool *beyond_share_out);

/* service.c: a service of this node, with the caller's rights. */
err_t lookup_for(const struct request *r, const char *name, handle_t *endpoint_out);

/* shared.c */
PROCESS_HANDLER(shared);
PROCESS_HANDLER(write_back);
void shared_token_closed(uint32_t index);

/* write_back.c. Closes `file` and `token` when it is done; until then the token keeps the rest valid. */
struct write_back {
    handle_t memory, file, token;
};
void write_back_start(struct write_back *w);

/* services.c: what the supervisor runs. Rows from `position` on, at most `room`, which is more than one answer of it
 * has. */
uint32_t services_rows(uint64_t position, struct process_row *rows, uint32_t room, uint64_t *next_out);
err_t services_number(uint64_t kernel_id, uint64_t *id_out);
/* Of those that run. */
uint32_t services_serials(uint32_t *serials, uint32_t most);
const struct service_row *services_find(uint32_t serial); /* valid until the next of these calls */

/* waiters.c */
enum end_question { ASKS_END, ASKS_OUTCOME, ASKS_CONCLUSION }; /* the three messages of control that wait */
struct control_conclusion_out child_conclusion(const struct child *c);
err_t waiter_add(struct child *c, struct request *r, enum end_question question);
err_t watch_add(struct child *c, handle_t notification, uint64_t bits);
bool child_is_watched(const struct child *c);
void waiters_tell(struct child *c);
err_t parent_waiter_add(struct child *parent, struct request *r, const struct process_wait_in *in, bool with_usage);
void parent_waiters_retry(struct child *parent);
void waiters_drop_cancelled(void);

/* offers.c */
void offers_start(void);

extern const struct process_server process_handlers;
extern const struct control_server control_handlers;

/* control.c: whether <abi/confinement.h> forbids its start. */
bool child_is_barred(const struct child *c);

/* launch.c */
err_t serve_launch(struct request *r, const struct process_launch_in *in, struct process_launch_out *out);

/* saved.c */
extern const struct capture_server capture_handlers;
/* The first process of a movable task has ended: drops the entries that a restore has left unfinished. */
void saved_abandon(const struct child *first);
