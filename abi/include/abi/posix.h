/* What the C library and the process server agree on: pids, wait options and inherited state. */
#pragma once

#include <abi/ids.h>

/* Process 2.117 has pid 20000117. Node 0 means the local node: the process started before its node had a number. */
#define PID_SERIALS     10000000u
#define PID_OF(id)      (PROCESS_ID_NODE(id) * PID_SERIALS + PROCESS_ID_SERIAL(id))
#define PID_NODE(pid)   ((uint32_t)(pid) / PID_SERIALS)
#define PID_SERIAL(pid) ((uint32_t)(pid) % PID_SERIALS)

enum wait_options { WAIT_POLL = 1, WAIT_STOPPED = 2, WAIT_ENDED = 4, WAIT_CONTINUED = 8, WAIT_KEEP = 16 };
/* Causes that process.wait reports in addition to enum exit_cause. */
enum { CHANGE_STOPPED = 100, CHANGE_CONTINUED = 101 };
enum child_options { CHILDREN_NO_ZOMBIES = 1, CHILDREN_NO_STOP_SIGNAL = 2 };

enum tree_flags {
    TREE_CONTAINED = 1, /* no descendant outlives the root or a lock given to the root */
    TREE_LEASED = 2,    /* frozen while the node's lease is uncertain */
    TREE_RENEWED = 4    /* frozen while the owner has not called control.renew for TREE_RENEWAL_MS */
};
#define TREE_RENEWAL_MS 1000u

#define INHERITED_LIMITS 12

struct inherited_ids {
    uint32_t real, effective, saved;
};

/* What Linux programs pass on. Releases before 0.3 fill it with ones. */
struct inherited_user {
    struct inherited_ids user, group;
    uint32_t group_count, groups[8];
    int32_t trace_fd; /* -1: not traced */
};

struct inherited_descriptor {
    uint32_t fd;
    handle_t handle;
    uint32_t kind, flags;
};

/* Optional. Follows the working directory in the startup block, at the next multiple of 8 bytes. */
struct inherited {
    uint64_t limits[INHERITED_LIMITS][2];
    struct inherited_user user;
    uint16_t umask;
    int16_t nice;
    uint32_t descriptor_count;
    struct inherited_descriptor descriptors[];
};
_Static_assert(offsetof(struct inherited, umask) == 256, "programs of every release read it");

/* Optional, since release 0.4. Follows the descriptors. Zeros are the defaults of all fields but the limits. */
struct inherited_more {
    uint64_t limits[4][2];   /* those after INHERITED_LIMITS */
    uint32_t descriptors[2]; /* RLIMIT_NOFILE, which struct inherited gives only up to 16,384 */
    /* The rest belongs to the Linux runtime. */
    uint64_t timer_slack_ns;
    uint32_t policy, io_priority, no_large_pages;
    uint32_t program_fd; /* plus 1: it is open only so that the runtime can load the program */
    char proc_directory[96];
};
