/* What the file server needs from its machine. server/ implements it for Shoal and tests/sim/fs for the simulator.
 *
 * The server is a set of tasks, of which one runs at a time. Another task runs only inside a function marked "blocks".
 */
#pragma once

#include "buffer.h"

#include <abi/log_event.h>
#include <abi/node_set.h>
#include <base/time_units.h>
#include <vfs/caches.h> /* which the machine supplies too */

#define DISK_TRANSFER_BYTES (1u << 20)

struct fs;
struct envelope;
struct file;
struct host_pages;
struct mapping_notes;

struct event {
    uint32_t sequence, waiters;
};

struct node_state {
    uint32_t node;
    bool up, drained, removed;
    uint64_t boot;
};

/* A grant of a cluster lock. */
struct grant {
    uint64_t fence; /* 0: none */
    uint32_t handle;
};

struct host_clocks {
    uint64_t monotonic;
    uint64_t hardware_s; /* as CLOCK_ID_HARDWARE_S */
};

/* Stored in the key table; see files/accounts/tally.c. */
struct tally {
    uint64_t amounts[2]; /* by enum quota_resource */
};

struct listed_mark {
    uint64_t store, revision;
};

struct lock_name {
    char text[48];
};

/* As realloc; 0 bytes frees. Ends the server if memory runs out. */
void *host_resize(void *memory, size_t bytes);
uint64_t host_memory_bytes(void); /* that the server may use */
uint64_t host_now(void);
uint64_t host_calendar_time(void);
struct host_clocks host_clocks(struct fs *fs);
uint64_t host_member_until(uint32_t group, uint32_t user); /* as vfs_cluster_member_until */
uint64_t host_random(void);
uint64_t host_checksum(struct slice bytes);  /* blocks: checksum() with seed 0, while other tasks use other cores */
void host_copy(void *to, struct slice from); /* blocks likewise */
void host_log_event(struct fs *fs, enum log_event event, enum log_severity severity, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
#define host_log_at(fs, ...)      host_log_event(fs, LOG_EVENT_NONE, __VA_ARGS__)
#define host_log(fs, ...)         host_log_at(fs, LOG_SEVERITY_INFO, __VA_ARGS__)
#define host_log_warning(fs, ...) host_log_at(fs, LOG_SEVERITY_WARNING, __VA_ARGS__)
#define host_log_error(fs, ...)   host_log_at(fs, LOG_SEVERITY_ERROR, __VA_ARGS__)

typedef void task_function(struct fs *fs, void *argument);
void host_spawn(struct fs *fs, task_function *task, void *argument);
/* Blocks; may return early. */
void host_wait(struct event *event, uint64_t deadline);
void host_wake(struct event *event);

/* Takes the envelope. It arrives at most once, at the peer's rpc_receive. A known loss is told to rpc_peer_failed. */
void host_send(struct fs *fs, struct envelope *envelope);

/* A cache of valid chunks, which may forget any of them at any time. */
void host_cache_put(struct fs *fs, uint64_t id, const struct buffer *chunk);
bool host_cache_has(struct fs *fs, uint64_t id);
struct buffer *host_cache_get(struct fs *fs, uint64_t id); /* blocks. NULL: it is not there */

/* The memory of shared mappings. A page is missing, cached or pinned, and the host may evict a cached one at any time.
 * Programs write only to pinned pages, also while a task runs. For any other access to the pages of `file`, the host
 * calls mapping_fault. With NULL, no program maps them. They begin as one missing page. None of these blocks. */
err_t host_pages_create(struct file *file, struct host_pages **pages);
void host_pages_destroy(struct host_pages *pages);
uint64_t host_pages_bytes_max(void); /* that can be pinned on this node */
bool host_pages_are_mapped(const struct host_pages *pages);
err_t host_pages_resize(struct host_pages *pages, uint64_t bytes);
/* Within one page. False if it is missing. */
bool host_pages_read(const struct host_pages *pages, uint64_t offset, void *to, size_t bytes);
bool host_pages_write(struct host_pages *pages, uint64_t offset, struct slice data);
/* Replaces whole pages, except pinned ones. Zeros fill the last. */
err_t host_pages_supply(struct host_pages *pages, uint64_t offset, struct slice data, bool pins);
/* Advances to the next run of pages that programs have stored to, which are then clean. False if there is none. */
bool host_pages_take_dirty(struct host_pages *pages, uint64_t *offset, uint64_t *end);
bool host_pages_unpin(struct host_pages *pages, uint64_t offset); /* false: it is not clean */
void host_pages_evict(struct host_pages *pages);                  /* all that are not pinned */
/* For a restarted server, which may pass the latest notes to mapping_resume. */
void host_pages_note(struct host_pages *pages, const struct mapping_notes *notes);

const char *host_disk_name(struct fs *fs, uint32_t drive);
/* These block. Transfers are whole 4 KiB blocks, DISK_TRANSFER_BYTES at most. */
err_t host_disk_count(struct fs *fs, uint32_t *count); /* at most DRIVES_MAX. E_AGAIN: more will follow */
err_t host_disk_open(struct fs *fs, uint32_t drive, uint64_t *bytes, bool *in_memory);
/* The pieces follow each other on the disk. A read fills them. */
err_t host_disk_transfer(struct fs *fs, uint32_t drive, uint64_t offset, const struct slice *pieces, size_t count,
                         bool writes);
err_t host_disk_flush(struct fs *fs, uint32_t drive);
err_t host_disk_discard(struct fs *fs, uint32_t drive, uint64_t offset, uint64_t bytes); /* as block.discard */
/* Adds the store's slots that scratch files have, each a uint32_t; see store/scratch.h. */
err_t host_scratch_held(struct fs *fs, uint64_t store, struct array *slots);

static inline err_t host_disk_read(struct fs *fs, uint32_t drive, uint64_t offset, void *to, size_t bytes)
{
    return host_disk_transfer(fs, drive, offset, &(struct slice){to, bytes}, 1, false);
}

static inline err_t host_disk_write(struct fs *fs, uint32_t drive, uint64_t offset, const void *from, size_t bytes)
{
    return host_disk_transfer(fs, drive, offset, &(struct slice){from, bytes}, 1, true);
}

/* Those that are not removed, when the node table was last read. It is never 0, although the table is empty until a
 * node that has just started has applied the log. */
uint32_t host_node_count(struct fs *fs);

/* The cluster's Raft service; these block. */
err_t host_nodes(struct fs *fs, struct array *node_states);
err_t host_roster_get(struct fs *fs, struct buffer **roster, uint64_t *revision); /* E_NOT_FOUND if there is none */
err_t host_roster_put(struct fs *fs, struct slice roster, uint64_t if_revision);
/* The mark that a node keeps its data, with the boot in which it was set. E_NOT_FOUND if there is none. */
err_t host_keep_get(struct fs *fs, uint32_t node, uint64_t *boot);
err_t host_keep_put(struct fs *fs, uint32_t node, uint64_t boot);
err_t host_keep_delete(struct fs *fs, uint32_t node);
/* A store's mark is a stamp that was durable on it; see store/mark.c. */
err_t host_mark_get(struct fs *fs, uint64_t store, uint64_t *mark, uint64_t *revision); /* linearizable */
/* Sets the new revision. E_CONFLICT: the mark is not at `revision`, which is 0 for one that does not exist. */
err_t host_mark_put(struct fs *fs, uint64_t store, uint64_t mark, uint64_t *revision);
err_t host_marks_list(struct fs *fs, struct array *listed_marks);
err_t host_mark_delete(struct fs *fs, struct listed_mark mark); /* unless it has changed */
err_t host_tally_put(struct fs *fs, uint32_t user, struct tally tally, uint64_t if_revision); /* 0: if there is none */
err_t host_space_shares_enable(struct fs *fs);
/* These three read this node's copy of the tables. E_NOT_FOUND if it is not set. */
err_t host_space_shares_get(struct fs *fs);
err_t host_tally_get(struct fs *fs, uint32_t user, struct tally *tally, uint64_t *revision);
err_t host_quota_get(struct fs *fs, uint32_t user, uint32_t resource, uint64_t *limit);
void host_share_refused(struct fs *fs, uint32_t user, const char *resource); /* as os_share_refused */
/* The cluster's lock service; these block. A grant ends with this server or with its node's lease, but never freezes
 * it. Deadline 0 only tries: E_BUSY if the lock is taken. */
err_t host_lock(struct fs *fs, struct lock_name name, bool shared, uint64_t deadline, struct grant *grant);
uint64_t host_locks_max(struct fs *fs); /* that this server may hold or wait for */
/* Without a quorum, the lock is released later. */
void host_unlock(struct fs *fs, struct lock_name name, struct grant grant);
/* Linearizable. The fence of the lock's newest grant; 0 if nobody holds it. */
err_t host_lock_newest(struct fs *fs, struct lock_name name, uint64_t *fence);
/* Linearizable. Keeps those of the nodes whose lock fs_lock_name(kind, 0, node) is held. */
err_t host_locks_keep_held(struct fs *fs, const char *kind, struct node_set *nodes);
void host_lock_await_loss(struct fs *fs, struct grant grant);
/* Blocks. The node's lease has ended, and every flock with it. Returns whether a program was killed for that. */
bool host_stop_flock_holders(struct fs *fs);
