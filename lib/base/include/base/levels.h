/* The cluster's format levels, and what may be written from each on. See docs/reference/formats.md. */
#pragma once

/* What a build knows of operations, and of messages between nodes. A level never changes what an operation of an
 * earlier one does; it adds some, which do nothing before the whole cluster is at that level, just as where they are
 * not known. 1: the first. 2: the cluster's key changes; votes tell what is committed. 3: see
 * docs/reference/formats.md. */
#define TABLES_LEVEL_NOW 10u

/* The level of the previous release. Below it, a cluster only opens its disks and waits for `upgrade finalize`. */
#define LEVEL_PREVIOUS_RELEASE 9u

/* Release 0.1. */
#define NODE_LEVEL_OLDEST  2u /* its disks do not record a level */
#define LEVEL_KEY_ROTATION 2u

/* Release 0.2. */
#define SCHED_LEVEL_FIRST   3u /* scheduler records 1 */
#define LEVEL_SCALED_LIMITS 3u /* the limits of the tables and the log window follow from capacity */
#define LEVEL_LARGE_VALUES  3u /* values in segments, and the snapshot parts after the jobs */
#define LEVEL_SETTINGS      3u /* operations that set the lease and the counters */

/* Release 0.3. */
#define SCHED_LEVEL_HISTORY 4u /* scheduler records 2 and 3, the history, streamed logs */
#define LEVEL_NODE_NAMES    4u /* nodes are renamed, and their numbers reused */
#define ACCOUNTS_LEVEL      4u
#define LEVEL_STORE_FORMAT2 4u
#define LEVEL_PATCHES       4u
#define LEVEL_BIRTHS        4u
#define LEVEL_WHOLE_FILES   4u
#define LEVEL_SPARES        4u

/* Release 0.4. */
#define LEVEL_RECOVERY 5u /* journals 2, checkpoints 2, and the job options and scheduler fields that go with them */

/* Release 0.5. */
#define LEVEL_KEPT_SPECS      6u /* the specifications that started tasks keep after an update */
#define LEVEL_RANK_SETTINGS   6u /* settings of single ranks, verdicts, lists of partitions, deadlines, nice values */
#define LEVEL_CONTAINERS      6u /* volumes, ports, stop signals and the timing of health checks */
#define LEVEL_STEP_HISTORY    6u /* the records of srun's steps */
#define LEVEL_KEPT_ATTEMPTS   6u /* ended attempts on their way into the history */
#define LEVEL_LONG_ARGUMENTS  6u /* a script's arguments among its stored variables */
#define LEVEL_SNAPSHOTS       6u /* of /data: roster 2, and versions in registers */
#define LEVEL_XATTRS          6u /* extended attributes in inodes, journals and checkpoints */
#define LEVEL_STORE_FORMAT3   6u
#define LEVEL_SEVERAL_DISKS   6u
#define LEVEL_READ_LEASES     6u
#define LEVEL_KEPT_STATES     6u /* a file server keeps the state of a file that a private mapping reads */
#define LEVEL_SAVED_WATCHES   6u /* inotify queues in checkpoints */
#define LEVEL_QUOTAS          6u
#define LEVEL_SPECIAL_FILES   6u /* named pipes and sockets in /data */
#define LEVEL_USABLE_FEATURES 6u /* a movable task records only the CPU features that programs can use */

/* Release 0.6. */
#define LEVEL_SELF_SERVICE   7u /* credentials that an account has added itself, and dashboard links */
#define LEVEL_MIRRORED_DISKS 7u /* roster 4: a single node keeps replicas on several of its disks */
#define LEVEL_STAGED_RECORDS 7u /* transactions of /data in one step */
#define LEVEL_HANDOVERS      7u /* a file server uses the ballot that another one was promised */
#define LEVEL_PLANNING       7u /* licenses, maintenance windows, and the node lists and states of partitions */
#define LEVEL_JOB_RANGES     7u /* a job has a range of nodes, or a minimum time limit */
#define LEVEL_GROUPS         7u /* of accounts */
#define LEVEL_LINUX_STATE    7u /* in checkpoints: file seals, packets in pipes, and senders on Unix sockets */
#define LEVEL_LARGE_JOBS     7u /* specifications in parts, in the tables and the history */
#define LEVEL_TASK_STARTS    7u /* the record of a task has the time at which it started */
#define LEVEL_JOB_REPORTS    7u /* an attempt's end names the limit that it met; usage samples */
#define LEVEL_LEASE_RESERVE  7u /* a full lock table still grants the leases of file servers */

/* Release 0.7. */
#define LEVEL_JOINT_COMMITS    8u /* a file server commits the blocks that other servers wrote to a file */
#define LEVEL_WRITE_PERMITS    8u /* an inode names the arbiter that orders the writes of several nodes */
#define LEVEL_LONG_CHAINS      8u /* an installed certificate and its chain are stored in parts */
#define LEVEL_AUTHORITY_SCOPE  8u /* the TLS authority is restricted to the cluster's names */
#define LEVEL_HISTORY_INDEX    8u /* the job history has an index, and is expired in steps; ages 2 */
#define LEVEL_SHARES           8u /* no account takes the last part of a table */
#define LEVEL_SLICED_RELEASE   8u /* the locks and keys of a process that has ended are released in slices */
#define LEVEL_MANY_NODES       8u /* node numbers above NODES_MAX */
#define LEVEL_MOUNTS           8u /* of NFS exports */
#define LEVEL_SITE_IDS         8u /* of accounts and groups */
#define LEVEL_MAIL             8u /* a job's specification says who gets mail about it */
#define LEVEL_KNOWN_PATHS      8u /* a task in an image opens files through a shared table, also after a move */
#define LEVEL_PARTITION_GROUPS 8u /* a partition lists groups */

/* Release 0.8. */
#define LEVEL_WRITE_TERMS     9u /* every file server obeys the term in an inode */
#define LEVEL_STEP_AGENTS     9u /* every node has the agent that starts the ranks of a step */
#define LEVEL_SAVED_TERMINALS 9u /* a checkpoint holds pseudo-terminals */
#define LEVEL_SITE_PATHS      9u /* the record of an NFS mount has further options, such as a second path */
#define LEVEL_SAVED_NFS     9u /* a checkpoint holds open files on NFS, and every node records the first change there */
#define LEVEL_CLUSTER_LOCKS 9u /* the cluster decides between the locks of an NFS mount */
#define LEVEL_PLACEMENTS    9u /* an inode tells where a joint commit has put each append */
#define LEVEL_MEMBERS       9u /* the tasks of a job on several nodes are saved together */
#define LEVEL_WIDER_TABLES  9u /* an account that is alone gets as much of the tables as it did before shares */
#define LEVEL_ENCRYPTION    9u /* `nodes encrypt` may convert disks, and every node reserves NODE_ADMINS_OFFER */
#define LEVEL_PROXY_MARKS   9u /* a file server can raise the mark of another node's store */

/* Release 0.9. */
#define LEVEL_FRESH_STARTS 10u /* a task is repeated unasked only on the files that it first found */
#define LEVEL_KEPT_RESULTS 10u /* a job's output and working directory last until somebody removes them */
