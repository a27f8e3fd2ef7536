/* The cluster's format levels, and what may be written from each on. An addition has a name while code asks for its
 * level. See docs/reference/formats.md. */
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

/* Release 0.2. It also has scheduler records 1. */
#define LEVEL_SCALED_LIMITS 3u /* the limits of the tables and the log window follow from capacity */
#define LEVEL_LARGE_VALUES  3u /* values in segments, and the snapshot parts after the jobs */
#define LEVEL_SETTINGS      3u /* operations that set the lease and the counters */

/* Release 0.3. It also has accounts, stores of format 2, and patches, births, whole files and spares in /data. */
#define SCHED_LEVEL_HISTORY 4u /* scheduler records 2 and 3, the history, streamed logs */
#define LEVEL_NODE_NAMES    4u /* nodes are renamed, and their numbers reused */

/* Release 0.4. */
#define LEVEL_RECOVERY 5u /* journals 2, checkpoints 2, and the job options and scheduler fields that go with them */

/* Release 0.5. It also has the records of steps, kept attempts and long arguments of jobs; inotify queues and usable
 * CPU features in checkpoints; and snapshots, extended attributes, quotas, special files, several disks and format 3 in
 * /data. */
#define LEVEL_KEPT_SPECS    6u /* the specifications that started tasks keep after an update */
#define LEVEL_RANK_SETTINGS 6u /* settings of single ranks, verdicts, lists of partitions, deadlines, nice values */
#define LEVEL_CONTAINERS    6u /* volumes, ports, stop signals and the timing of health checks */

/* Release 0.6. It also has groups, self-service credentials, mirrored disks, staged records of /data, and a task's
 * start time, limit and usage samples. */
#define LEVEL_PLANNING      7u /* licenses, maintenance windows, and the node lists and states of partitions */
#define LEVEL_JOB_RANGES    7u /* a job has a range of nodes, or a minimum time limit */
#define LEVEL_LINUX_STATE   7u /* in checkpoints: file seals, packets in pipes, and senders on Unix sockets */
#define LEVEL_LARGE_JOBS    7u /* specifications in parts, in the tables and the history */
#define LEVEL_LEASE_RESERVE 7u /* a full lock table still grants the leases of file servers */

/* Release 0.7. It also has joint commits and write permits in inodes, certificate chains in parts, the authority's
 * scope, NFS mounts, site ids, and the groups of partitions. */
#define LEVEL_HISTORY_INDEX  8u /* the job history has an index, and is expired in steps; ages 2 */
#define LEVEL_SHARES         8u /* no account takes the last part of a table */
#define LEVEL_SLICED_RELEASE 8u /* the locks and keys of a process that has ended are released in slices */
#define LEVEL_MANY_NODES     8u /* node numbers above NODES_MAX */
#define LEVEL_MAIL           8u /* a job's specification says who gets mail about it */

/* Release 0.8. It also has terms and placements in inodes; terminals, NFS files and members in checkpoints; and the
 * site paths and cluster locks of NFS mounts. */
#define LEVEL_STEP_AGENTS  9u /* every node has the agent that starts the ranks of a step */
#define LEVEL_WIDER_TABLES 9u /* an account that is alone gets as much of the tables as it did before shares */
#define LEVEL_ENCRYPTION   9u /* `nodes encrypt` may convert disks, and every node reserves NODE_ADMINS_OFFER */

/* Release 0.9. */
#define LEVEL_FRESH_STARTS 10u /* a task is repeated unasked only on the files that it first found */
#define LEVEL_KEPT_RESULTS 10u /* a job's output and working directory last until somebody removes them */
