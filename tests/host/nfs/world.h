/* The NFS client with a stub server in the same process. A test runs with the client's mutex, and so does the stub. */
#pragma once

#include <test/check.h>

#include "client/arbiter.h"
#include "client/host.h"
#include "client/paths.h"

#define FILES      16
#define FILE_BYTES (1u << 20)
#define LOCKS      32
#define LOCK_PORT  4045

/* The export is one directory, files[0]. */
struct stub_file {
    char name[64]; /* empty: its handle is stale */
    fattr3 attributes;
    createverf3 verifier;
    char *bytes, *durable;
    uint64_t durable_size;
};

struct stub {
    struct stub_file files[FILES];
    struct vfs_lock locks[LOCKS]; /* of all files alike. `owner` is the id */
    uint32_t lock_count;
    uint64_t boots, connections;
    uint32_t calls[32], lock_calls;   /* by procedure */
    uint32_t xid, repeated_xids;      /* of the last call that lost its reply */
    uint32_t groups[16];              /* of the last call */
    bool names_holders, tells_before; /* unlike Linux: in replies to TEST; to WRITE and COMMIT */
    bool is_read_only;                /* to the lock manager, which then refuses exclusive locks */
    /* Faults: */
    bool hides_locks, drops_lock_replies; /* the lock manager accepts no connection; it works without a word */
    bool is_down, has_no_export, has_no_locks, is_in_grace, hides_attributes;
    uint32_t transfer_max; /* 0: as asked */
    uint32_t damage_rate;  /* one in so many replies has a wrong word */
    uint32_t procedure;    /* the next three apply once, to it */
    nfsstat3 error;
    bool restarts_before, restarts_before_reply;
};

extern struct stub stub;
extern enum net_mount_state reported_state;
extern char reported_reason[256];
extern uint64_t lost_flock; /* the id of the last open file that was reported */
extern bool clock_runs;     /* at 100 times the real speed */
/* The cluster's other clients. */
extern struct peers {
    bool holds_end, is_end_locked; /* one of them appends; this client does */
    uint32_t end_locks;            /* that this client has asked for */
    const char *takes_end_with;    /* one of them gets the lock once this client knows the end, and leaves this log */
    bool has_taken_end;            /* while this client wrote */
    uint32_t left_id;              /* of a lock that its client would release */
    bool has_note, refuses_notes;
    uint32_t notes_written;
    struct payer payer; /* of the last note */
    uint32_t granted_shares;
} peers;
extern const struct identity *alice, *bob;

/* stub.c */
void stub_start(void);
int stub_connect(void);
/* It forgets unstable data, locks and connections. */
void stub_restart(void);
void stub_set_lock(uint32_t id, struct vfs_lock wanted);
uint32_t stub_lock_at(uint32_t id, uint64_t offset); /* its type */
struct stub_file *stub_find(const char *name);
/* As another client would. The file is alice's. */
struct stub_file *stub_put(const char *name, const char *text, uint32_t mode);

/* world.c */
void world_start(void);
void pass_seconds(uint64_t seconds);
/* Lets the other threads run. */
#define AWAIT(condition)                                                                                               \
    while (!(condition))                                                                                               \
    world_yield()
void world_yield(void);
uint32_t below(uint32_t limit);
void evict_some_pages(struct inode *inode);

err_t try_open(const struct identity *who, const char *name, uint32_t flags, struct opened **file_out);
struct opened *must_open(const struct identity *who, const char *name, uint32_t flags);
err_t try_stat(const struct identity *who, const char *name, struct file_attributes *attributes_out);
err_t try_remove(const char *name);
err_t try_rename(const char *from, const char *to);
void put_text(struct opened *file, const char *text);
const char *text_of(struct opened *file);
