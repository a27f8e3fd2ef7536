/* The names server: everything it holds. One thread; a handler that has to wait keeps its Reply in a waiter. */
#pragma once

#include "paths/nodes.h"
#include "pipes/packets.h"
#include "pipes/rings.h"
#include "table.h"
#include <bundle/tree.h>

#include <idl/capture.h>
#include <idl/direct_read.h>
#include <idl/file.h>
#include <idl/name_limits.h>
#include <idl/names.h>
#include <os/owners.h>
#include <os/serve.h>
#include <os/watch.h>
#include <vfs/serve.h>

#define NAMES_LINKS_MAX 64u

enum open_kind {
    OPEN_NONE = 0,
    OPEN_MEMORY,      /* index: memfs node */
    OPEN_PART,        /* index: bundle part */
    OPEN_BUNDLE_LIST, /* a directory of the bundle: path; index: the lower half of its id in nodes.h */
    OPEN_PIPE,        /* index: pipe; the flags tell which end */
    OPEN_COUNTER,
    OPEN_DEVICE /* index: memfs node, whose tag tells which */
};

#define BIT_TIMERS 1u /* of names.notification */

struct counter {
    uint32_t type; /* enum counter_type */
    uint64_t count, deadline_ns, interval_ns;
    struct open_file *next, **link; /* among the armed timers; link NULL: it is not */
    struct watch_source watchers;
};

/* An open file. Its endpoint's badge is its index + 1; badge 0 is the name space itself. */
struct open_file {
    uint8_t kind;
    bool by_old_name; /* see released.c */
    uint16_t flags;   /* enum open_flags */
    uint32_t user;    /* who opened it; 0: the admin role */
    uint32_t index;
    uint32_t name; /* of OPEN_MEMORY: the node by which it was opened; 0: it gives no events */
    uint64_t position;
    uint64_t opener; /* of OPEN_MEMORY: a user of users.c, or 0 */
    union {
        char path[BUNDLE_NAME_MAX + 1];
        struct counter counter;
        struct {
            bool reads_ahead; /* a pipe end from pipe_ring.read_ahead */
            bool holds_input; /* its process may not have used all of its last read */
        };
    };
};

struct pipe_state {
    uint32_t readers, writers;                 /* free when both are 0 */
    struct waiter *first_waiter, *last_waiter; /* in the order of arrival */
    bool had_writer;
    bool has_gap; /* bytes that were read ahead are lost, and no reader has been told */
    bool written; /* since its watchers were last told */
    struct watch_source watchers;
    uint32_t node;        /* of a named pipe, whose tag is then this pipe + 1; else MEMFS_NONE */
    uint32_t packet_page; /* holds its struct packets, once an end has had OPEN_DIRECT */
    struct pipe pipe;
    struct ring_state ring;
};

/* A caller whose answer is owed: a reader of an empty pipe or a writer to a full one. */
enum waiter_op { WAITER_NONE = 0, WAITER_READ, WAITER_READ_BULK, WAITER_WRITE, WAITER_WRITE_BULK, WAITER_OPEN };

struct waiter {
    uint8_t op;
    bool writes_packet;
    uint32_t pipe, count;
    struct open_file *end; /* of WAITER_READ_BULK, if it reads ahead and is still open */
    uint32_t page;         /* WAITER_WRITE: the data */
    uint64_t ticket;
    handle_t reply;
    handle_t file;                  /* WAITER_OPEN: an end of a named pipe, given out when the other end opens */
    struct waiter *next, *previous; /* of the same pipe */
};

static inline bool waiter_reads(const struct waiter *w)
{
    return w->op == WAITER_READ || w->op == WAITER_READ_BULK;
}

/* What a node of kind service or terminal stands for: a bound endpoint, or a service that is asked for when opened. */
struct link {
    bool used;
    handle_t endpoint;
    char service[32];
};

struct names {
    handle_t endpoint, notification;
    handle_t contents_budget; /* pays for the page pool and for mapped files, so that they cannot starve the server */
    struct pages pages;
    struct bundle_tree bundle;
    uint32_t memories_max;         /* of mapped files */
    uint32_t user;                 /* who makes the request of the names service at hand; 0: the admin role */
    const struct request *request; /* that request; NULL before the first */
    bool uses_old_name;            /* that request; see released.c */
    uint32_t tmp, devices, services, shared_memory; /* the nodes of these directories */
    struct nodes nodes;
    struct open_file *files;
    struct pipe_state *pipes;
    struct waiter *waiters;
    struct table file_table, pipe_table, waiter_table;
    struct link links[NAMES_LINKS_MAX];
    struct memfs fs;
};

extern struct names names;

/* Tags of memfs nodes of kind FILE_ENDPOINT that are built in; others are link numbers. */
#define TAG_NULL_DEVICE    1000u
#define TAG_ZERO_DEVICE    1001u
#define TAG_FULL_DEVICE    1002u
#define TAG_RANDOM_DEVICE  1003u
#define TAG_URANDOM_DEVICE 1004u

/* names.msg and directory.msg: tree.c. file.msg: file.c. */
extern const struct names_server tree_handlers;
/* For a struct service of the first two, which is the argument. */
err_t tree_dispatch(const void *service, struct request *r);
extern const struct file_server file_handlers;
err_t file_write_in_memory(const struct request *r, struct memfs_node *node, uint64_t offset, const void *from,
                           uint32_t count, uint32_t *written_out);
extern const struct direct_read_server direct_read_handlers;

/* The node of an absolute path in memory, for a request of the job server or the mover. `in_bundle` is the error for a
 * path that exists in the bundle. */
err_t tree_find_node(const char *text, err_t in_bundle, uint32_t *node_out);
err_t tree_create(const char *text, enum file_kind kind, uint32_t mode, uint32_t *node_out);
/* Creates the node that the place describes. */
err_t tree_store(const struct vfs_place *p, uint32_t *node_out);
err_t tree_unlink(uint32_t node);
bool tree_redirect(const struct vfs *v, const struct vfs_path *path, struct vfs_step *step);
err_t tree_store_target(uint32_t link, const char *target); /* removes the link if it fails */

/* devices.c */
/* Makes /tmp, /dev and /svc, and an entry for each argument PATH=SERVICE. */
void devices_init(void);
void devices_add_service(const char *path, const char *service);
/* Of a device, service, binding or socket. */
err_t devices_open(const struct memfs_node *node, uint32_t flags, struct directory_open_at_out *out);
err_t devices_bind(struct request *r, const struct names_bind_in *in, struct names_bind_out *out);

/* tasks.c */
err_t tasks_find_directory(const char *text, uint32_t *dir_out);
err_t tasks_reserve(struct request *r, const struct names_reserve_in *in, struct names_reserve_out *out);
err_t tasks_sponsor(struct request *r, const struct names_sponsor_in *in, struct names_sponsor_out *out);
err_t tasks_usage(struct request *r, const struct names_usage_in *in, struct names_usage_out *out);
err_t tasks_clone(struct request *r, const struct names_clone_in *in, struct names_clone_out *out);
/* Lets the caller's reservation pay for the file, if there is no other space for `count` more bytes. */
void tasks_before_write(const struct request *r, uint32_t node, uint64_t count);

/* views.c */
err_t views_make(struct request *r, const struct names_view_in *in, struct names_view_out *out);
err_t views_leave(struct request *r, const struct names_leave_in *in, struct names_leave_out *out);
err_t views_origin(struct request *r, const struct names_origin_in *in, struct names_origin_out *out);
/* What a request does with a path. */
enum view_use {
    VIEW_IGNORED,
    VIEW_LOOK,   /* reads attributes */
    VIEW_READ,   /* opens an existing file without changing it */
    VIEW_WRITE,  /* opens a file and keeps its contents */
    VIEW_CHANGE, /* removes or renames a name, or sets attributes */
    VIEW_SHARE,  /* appends */
    VIEW_CREATE,
    VIEW_CREATE_NEW, /* and fails if the name exists */
    VIEW_SECOND,     /* the new name of a rename */
    VIEW_SECOND_NEW  /* that of a link, or of a rename that must not replace */
};
enum view_use views_use_of_open(uint32_t flags);
/* For a step in a view: the directory that has the name. */
uint32_t views_redirect(const struct vfs_path *path, const struct vfs_step *step);
/* After each request for paths. */
void views_after(void);
void views_before_rmdir(uint32_t dir);
void views_note_truncate(uint32_t node, uint64_t bytes); /* before it happens */
/* The origin of the contents that replace the node's. */
enum memfs_origin views_origin_after(uint32_t node);
void views_note_open(uint32_t node, uint32_t flags, bool is_new);
uint32_t views_scratch(uint32_t dir);                  /* `dir` itself, unless it is a view beside one */
uint32_t views_listed(uint32_t view, uint32_t record); /* the node in /tmp, or MEMFS_NONE */

/* memory.c: sets up names.pages, names.fs and the tables. */
void memory_init(void);
uint64_t memory_free_bytes(uint32_t node); /* for this file, or for new ones in this directory */
/* The free space between the pool's used pages, which no Memory can get. */
uint32_t memory_gap_pages(void);

/* mapping.c */
extern const struct memfs_memory_ops mapping_ops;
err_t mapping_serve(struct request *r, const struct file_memory_in *in, struct file_memory_out *out);
err_t mapping_give_memory(struct memfs_node *node);            /* unless it has one */
err_t mapping_extend(struct memfs_node *node, uint64_t bytes); /* by a hole; its Memory is not in use */
void mapping_recall_grants(struct memfs_node *node);
/* After a write: promotes a file whose page_count has just become large. */
void mapping_note_growth(struct memfs_node *node, uint32_t pages_before);
/* After a short write: moves the file back to the pool if it can grow only there. */
bool mapping_demote(struct memfs_node *node);
/* Moves the file back to the pool, unless it is in use or there is no space for the copy. */
void mapping_try_pool(struct memfs_node *node);
/* Gives pages to the holes of a Memory. `offset` is that of a page. */
err_t mapping_fill(struct memfs_node *node, uint64_t offset, uint32_t count);
/* As memfs_next_page, for a file with or without a Memory. */
uint64_t mapping_next_page(const struct memfs_node *node, uint64_t offset);
/* Updates the node's times if a mapping has stored to it. */
void mapping_note_stores(struct memfs_node *node);
bool mapping_is_in_use(const struct memfs_node *node); /* it has a Memory */
uint64_t mapping_resident_bytes(const struct memfs_node *node);
void mapping_charge(struct memfs_node *node); /* its quota, with those bytes */
/* Gives an empty file the Memory of another. False: it needs a copy. */
bool mapping_clone(struct memfs_node *from, struct memfs_node *to);
/* Shares the file's Memory, and keeps it as long as the largest file of release 0.2, whose programs expect that. */
err_t mapping_widen(struct memfs_node *node);

/* released.c */
/* For a step in /tmp: replaces the name that release 0.2 gives a named object by today's. False: it is no such name. */
bool old_shm_redirect(struct vfs_step *step);
err_t old_shm_memory(struct request *r, const struct names_old_memory_in *in, struct names_old_memory_out *out);
void old_shm_spoil_sums(const struct open_file *file);
bool old_shm_is_copying(const struct open_file *file);

/* allocate.c */
err_t allocate_serve(struct request *r, const struct file_allocate_in *in, struct file_allocate_out *out);

/* xattrs.c */
err_t xattrs_serve_file(struct request *r, const struct file_xattr_in *in, struct file_xattr_out *out);
err_t xattrs_read(const struct vfs_node *file, const struct directory_xattr_at_in *in,
                  struct directory_xattr_at_out *out);

/* attributes.c */
void attributes_before_write(uint32_t content, uint32_t user); /* clears the set-id bits */
struct file_attributes attributes_of_node(uint32_t node);
struct file_attributes attributes_seen_by(uint32_t user, uint32_t n); /* see memfs_is_nominal */
struct file_attributes attributes_of_part(const struct bundle_part *part);
struct file_attributes attributes_of_bundle_directory(const char *path);
struct file_attributes attributes_of_file(const struct open_file *file);
err_t attributes_change(uint32_t node, uint32_t which, const struct file_attributes *values, uint32_t user);

/* locks.c */
err_t locks_set(struct request *r, const struct file_lock_in *in, struct file_lock_out *out);
err_t locks_test(struct request *r, const struct file_lock_test_in *in, struct file_lock_test_out *out);
const struct range_lock *locks_of_file(uint32_t badge, uint64_t *index); /* from *index on; NULL: no more */
void locks_file_closed(uint32_t badge);
/* Grants what can be granted, and drops waiters that have given up. */
void locks_init(uint32_t count); /* of locked ranges, and of waiting calls */
void locks_advance(void);

/* open.c */
void open_init(uint32_t files);
extern const struct name_limits_server limits_handlers;
struct open_file *open_of_badge(uint64_t badge);
/* A new open file and the handle to give away for it. */
err_t open_make(enum open_kind kind, uint32_t index, uint32_t flags, handle_t *handle_out, struct open_file **file_out);
/* The last handle with the badge is gone. */
void open_closed(uint64_t badge);

/* pipes.c */
void pipes_init(uint32_t pipes, uint32_t waiters);
struct packets *pipes_packets(const struct pipe_state *p); /* NULL until pipes_allow_packets */
err_t pipes_allow_packets(struct pipe_state *p);
/* The pipe of an end, with its bytes taken back from a ring. */
struct pipe_state *pipe_of(const struct open_file *file);
err_t pipes_make(handle_t *read_end_out, handle_t *write_end_out);
err_t pipes_open_named(uint32_t node, uint32_t flags, struct request *r, struct directory_open_at_out *out);
err_t pipes_read(struct open_file *file, struct request *r, const struct file_read_in *in, struct file_read_out *out);
err_t pipes_write(struct open_file *file, struct request *r, const struct file_write_in *in,
                  struct file_write_out *out);
err_t pipes_read_bulk(struct open_file *file, struct request *r, uint64_t offset, uint64_t length, uint32_t *count_out);
err_t pipes_write_bulk(struct open_file *file, struct request *r, uint64_t offset, uint64_t length,
                       uint32_t *written_out);
err_t pipes_open_ahead(const struct open_file *file, handle_t *end_out);
err_t pipes_unread(struct open_file *file, struct request *r, uint32_t count);
err_t pipes_peek(struct open_file *file, struct request *r, uint64_t length, uint32_t *count_out);
err_t pipes_resize(struct open_file *file, uint32_t bytes, uint32_t *capacity_out);
uint32_t pipes_ready(const struct open_file *file, uint32_t events);
void pipes_end_closed(struct open_file *file);
/* Some callers have given up: lets go of those. */
void pipes_drop_cancelled(void);

/* polls.c */
extern const struct watch_ops polls_ops;
err_t polls_poll(struct request *r, const struct file_poll_in *in, struct file_poll_out *out);
err_t polls_watch(struct request *r, const struct file_watch_in *in, struct file_watch_out *out);
void polls_forget(struct open_file *file, uint64_t badge);

/* counters.c */
err_t counters_make(struct request *r, const struct names_counter_in *in, struct names_counter_out *out);
err_t counters_read(struct open_file *file, uint32_t bytes, struct file_read_out *out);
err_t counters_write(struct open_file *file, const struct file_write_in *in, struct file_write_out *out);
err_t counters_timer(struct request *r, const struct file_timer_in *in, struct file_timer_out *out);
uint32_t counters_ready(const struct open_file *file);
void counters_alarm(void);                    /* at BIT_TIMERS */
void counters_alarm_by(uint64_t deadline_ns); /* sets that bit no later, once */
void counters_closed(struct open_file *file);

/* Room for one bulk transfer, for whoever is at work. */
extern uint8_t names_bulk[IPC_LENT_MAX];

/* saved.c */
extern const struct capture_server capture_handlers;
void saved_note_creation(uint32_t node); /* by names.request */

/* disk_errors.c. A user is one of users.c, and 0 stands for all. */
void disk_errors_init(void);
void disk_errors_note(uint64_t user);
err_t disk_errors_dispatch(const void *service, struct request *r); /* for the file service, which is the argument */
uint64_t disk_errors_of(uint64_t user);                             /* as SAVED_DISK_ERRORS */
void disk_errors_forget(uint64_t user);
uint32_t disk_errors_shortage(uint64_t share); /* enum shortage */

/* users.c */
struct saved_end;
uint64_t users_of_request(const struct request *r);
uint64_t users_of_end(const struct saved_end *end);
enum file_use { USE_READS, USE_RENAMES, USE_WRITES, USE_EMPTIES, USE_CREATES };
uint64_t users_note(uint32_t node, enum file_use use); /* by names.request, whose user it returns */
void users_restore(const struct request *mover, uint32_t content, uint64_t task);
bool users_is_tasks(uint32_t node, uint64_t task);
bool users_others_write(uint32_t node, uint64_t task);       /* they have it open for that */
bool users_is_left_over(uint32_t node, uint64_t *share_out); /* as SAVED_LEFTOVER */
void users_remove_files(uint64_t task);
uint64_t users_task_ended(const struct saved_end *end); /* returns the bytes that it has freed */
/* Removes abandoned files if they take too much space. Unless `at_once`, only if some were still in use last time. */
void users_reclaim(bool at_once);
