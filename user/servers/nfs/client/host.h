/* What the client needs from its surroundings. server/ supplies it in Shoal, and the host tests have their own.
 * A function is called with the global mutex and does not wait for the NFS server, unless it says otherwise. */
#pragma once

#include <abi/net_mounts.h>

struct file_event;
struct inode;
struct pages;
struct payer;

uint64_t host_now(void); /* monotonic; also without the global mutex */
/* `reason` is a sentence without a period. */
void host_report(enum net_mount_state state, const char *reason);
bool host_start_thread(void (*run)(void *), void *argument); /* also without the global mutex */
void host_warn(const char *text);
void host_report_event(const struct file_event *event); /* to the node's watches */
/* Kills the programs that rely on the flock of this open file. It keeps the global mutex, so that no request of theirs
 * is served meanwhile. */
void host_report_lost_flock(uint64_t file, uint32_t user);
void host_random(void *to, size_t bytes);

/* Without the global mutex; both block. */
bool host_resolve(const char *name);
/* A TCP connection to the resolved host, or a negative errno. With `source_port` it comes from a port below
 * 1024, and from that one if it is free. */
int host_connect(uint16_t port, uint16_t *source_port);

/* The cluster's lock on the end of a file. It ends with the node's lease. */
struct end_lock {
    handle_t handle;
    uint64_t fence;
    uint64_t asked_ns, asked_hardware_s;
    char name[64];
};

/* Without the global mutex, and blocks until no other client of the cluster appends to the file. */
void host_lock_end(uint64_t fsid, uint64_t fileid, struct end_lock *lock_out);
bool host_end_is_sure(const struct end_lock *lock); /* false: the lock may be lost */
/* Without the global mutex, and blocks if the lock is not sure. False: it was lost. */
bool host_unlock_end(const struct end_lock *lock);
/* Without the global mutex, and blocks for seconds at most. Has the client with this lock prefix run locks_release_left
 * for Shoal's `user`. Returns whether that has succeeded. */
bool host_ask_to_release(uint32_t prefix, uint32_t owner, uint32_t user, const void *handle, uint32_t handle_bytes);

/* Without the global mutex, and both block for seconds at most. They write and delete the cluster's note of a locked
 * file, and return whether that has surely succeeded. */
bool host_note_locked(const void *handle, uint32_t handle_bytes, const struct payer *payer);
bool host_drop_note(const void *handle, uint32_t handle_bytes);

/* Site ids as Shoal's. */
uint32_t host_shown_user(uint32_t uid);
uint32_t host_shown_group(uint32_t gid);
/* The reverse. False if it has none. */
bool host_site_user(uint32_t user, uint32_t *uid_out);
bool host_site_group(uint32_t group, uint32_t *gid_out);

/* A file's cached pages. Any page may vanish at any time, unless a shared mapping has pinned it to store there. */
struct pages *host_pages_create(struct inode *inode); /* NULL without memory */
void host_pages_destroy(struct pages *p);
bool host_pages_resize(struct pages *p, uint64_t bytes);
/* From the start of a page. Zeros fill the last one, and pinned pages keep their contents. */
void host_pages_supply(struct pages *p, uint64_t offset, const void *from, uint64_t bytes);
bool host_pages_read(const struct pages *p, uint64_t offset, void *to, uint64_t bytes); /* false: one is missing */
void host_pages_evict(struct pages *p, uint64_t offset, uint64_t end);                  /* whole pages */
/* Within one page, if that is pinned. */
void host_pages_patch(struct pages *p, uint64_t offset, const void *from, uint64_t bytes);
/* The next run of pages from *offset on that mappings have stored to. They stay pinned until they are released. */
bool host_pages_take_stores(struct pages *p, uint64_t *offset, uint64_t *end);
void host_pages_release(struct pages *p, uint64_t offset);

/* Ends the uses (node_use) of mappings that no longer exist. */
void host_drop_unmapped(struct inode *inode);

/* Programs may read an inode's attributes, names and pages without a message. This ends that, before any of them
 * changes. NULL stands for all inodes. */
void host_withdraw(struct inode *inode);
