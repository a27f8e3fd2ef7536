/* A seeded simulation of a cluster of file servers. It links the shipped core and SQLite, and replaces host.h: time,
 * tasks, the network, disks, and Raft as an ideal service that only the majority side can reach.
 *
 * Scenarios count their machines from 1, and call that the node. The servers know them by their *numbers*. */
#pragma once

#include "as_admin.h"
#include "files/names/directory.h"
#include "files/names/paths.h"
#include "files/opener.h"
#include "heal/sweep.h"
#include "store/drives.h"

#include <stdio.h>
#include <stdlib.h>

#define FEW_MACHINES 6u   /* the most that a seed draws */
#define MACHINES_MAX 128u /* with faulty links. Only many_nodes.c, crowd.c and shared_flocks.c have more */
#define MINUTE       (S_PER_MINUTE * NS_PER_S)
#define NO_FENCE     ((struct fence){0})
#define NO_ORIGIN    ((struct origin){0})

#define EXPECT(condition)            ((condition) ? (void)0 : fail("%s:%d: %s", __FILE_NAME__, __LINE__, #condition))
#define EXPECT_ERROR(call, expected) expect_error(call, expected, __FILE_NAME__, __LINE__)
#define OK(call)                     EXPECT_ERROR(call, E_OK)

enum sector_fault {
    SECTOR_GOOD,
    SECTOR_FLIPPED, /* one bit */
    SECTOR_GARBLED,
    SECTOR_REMAPPED_BY_WRITE, /* unreadable until then */
    SECTOR_DEAD,              /* reads and writes fail */
    SECTOR_UNREADABLE         /* writes seem to work */
};

struct bad_block {
    uint64_t offset;
    enum sector_fault kind;
};

enum structure {
    SUPERBLOCK,
    LOG_GROUP,
    BITMAP,
    INNER_PAGE,
    REGISTER_PAGE,
    CHUNK_PAGE,
    REGISTER_BODY,
    CHUNK_BODY,
    TAILS, /* a block that several bodies share */
    STRUCTURES
};

struct place {
    uint64_t blocks[2]; /* of its copies; the second may be 0 */
    uint64_t id;        /* of its first object, or 0 */
};

struct disk {
    uint8_t *cache, *medium;
    uint64_t bytes;
    struct array unflushed; /* sector offsets */
    bool in_memory, broken, stalled;
    bool has_stragglers; /* some large transfers take longer than a flush */
    struct array bad_blocks;
    uint32_t failing_reads;     /* the next so many */
    uint32_t garbled_chunks;    /* the next so many writes of a whole chunk seem to work */
    uint32_t error_percent;     /* of all transfers */
    uint32_t flushes_until_cut; /* not 0: the power fails during that flush */
    uint32_t in_flight, most_in_flight;
    uint64_t transfer_time; /* added to each */
    uint64_t written_bytes, read_bytes, flushes, transfers;
    uint64_t discards, discarded_bytes;
    err_t discard_error;
    uint64_t bytes_in_flight, most_bytes_in_flight;
};

struct node {
    struct fs *fs; /* NULL while it is off */
    struct disk disk, more[DRIVES_MAX - 1];
    uint32_t more_count;
    bool isolated, drained;
    bool unaware;    /* it is not told when its grants end */
    bool lacks_raft; /* its calls to Raft fail, and it is not told when its grants end */
    bool doomed;
    uint64_t isolated_at;
    uint64_t resumes_at, paused_time; /* see pause_node */
    const char *domain;
    struct node_set bad_links; /* the machines to or from which its link is cut, slow or lossy */
    uint64_t has_table_at;     /* before that time its node table is empty */
};

/* One direction between two machines. */
struct sim_link {
    bool is_cut;
    bool is_quiet;         /* neither side notices that */
    uint32_t loss_percent; /* of its frames, each of which is sent again after a time that doubles */
    uint64_t delay;
};

struct world {
    struct node *nodes; /* from 1 */
    uint32_t count;
    uint32_t wanted_count;   /* see draw_count */
    const uint32_t *numbers; /* FEW_MACHINES rising ones. NULL: 1, 2, 3 and so on */
    bool seems_large;        /* the servers are told of so many nodes that they work as in a large cluster */
    uint32_t loss_percent, delay_percent;
    bool stops_clocks;    /* host_now stops in the tasks of a paused node */
    uint64_t lost_object; /* not 0: no message about it reaches another node */
    bool keeps_order;     /* what is sent together arrives together, as on one connection */
    uint64_t flushes, transfers, messages, reports;
    uint64_t files;        /* of the scale scenario; 0: it does not run */
    uint64_t server_bytes; /* of memory; small by default, so that the caches evict */
    uint64_t heap_bytes;   /* of all servers */
    uint64_t calendar_offset;
    struct buffer *roster;
    uint64_t roster_revision;
    struct array marks, tallies;
    uint64_t locks_max; /* of one server */
    uint32_t refused_user;
    const char *refused_resource; /* of the last refusal for a share, or NULL */
    struct array scratch_places;  /* that the nodes' name spaces hold */
    err_t scratch_held_error;
    const char *fixture; /* a partition to check, or "-" to write a new one to standard output */
    uint64_t (*delay_of)(uint32_t from, const struct envelope *); /* or NULL. DEADLINE_NEVER loses the message */
    void (*on_tick)(void); /* or NULL. It is called every few milliseconds, and must not block */
    uint32_t fresh_starts; /* how often the scenario has discarded all data */
    bool may_lose_data;    /* the scenario takes more than the replicas can survive, or changes registers itself */
    bool forges_permits;
    bool keeps_format1;                /* see format1.c */
    bool encrypts;                     /* the disks */
    bool lends;                        /* programs try their grants first, as libc does */
    uint64_t lent_lookups, lent_reads; /* that have needed no server */
    bool has_full_lock_table, has_space_shares;
    bool trace, traces_messages;
};

extern struct world world;

/* main.c */
_Noreturn void fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
void expect_error(err_t actual, err_t expected, const char *file, int line);

/* tasks.c */
void run_tasks(uint64_t seed, void (*first)(struct fs *));
void spawn(struct fs *fs, void (*task)(struct fs *)); /* as host_spawn, for a task that needs no argument */
void end_tasks_of(const struct fs *fs);
/* Its tasks and its monotonic clock stop, and messages to it wait. */
void pause_node(uint32_t node, uint64_t duration);
uint64_t *task_answered_at(void);                       /* when a majority last answered the running task */
uint64_t true_now(void);                                /* as host_now in a task of no node */
void deliver(struct fs *fs, struct envelope *envelope); /* as rpc_receive, with the clock of that server */
uint64_t below(uint64_t limit);

/* machines.c */
uint32_t draw_count(uint32_t least, uint32_t most); /* of machines, unless --nodes gives it */
/* All machines do, or ten that are spread evenly. A hundred that contend for one file would wait long without a fault.
 */
bool runs_programs(uint32_t node);
uint32_t draw_victim(void);
void start_cluster(uint32_t nodes, uint64_t disk_bytes, bool in_memory);
void power_on(uint32_t node);
void power_off(uint32_t node);
void cut_power_soon(uint32_t node); /* for the node's own tasks */
void isolate(uint32_t node, bool isolated);
struct sim_link link_between(uint32_t from, uint32_t to);
void set_link(uint32_t from, uint32_t to, struct sim_link link);
void repair_links(void);
void cut_link(uint32_t node, uint32_t other, bool is_cut); /* in both directions */
struct fs *on(uint32_t node);
uint32_t number_of(uint32_t node);
uint32_t machine_of(uint32_t number);
bool has_mark(uint64_t store);
err_t reach_raft(const struct fs *fs);

/* message_trace.c. `arrives_at` is DEADLINE_NEVER for a lost message. */
void trace_message(uint32_t from, uint32_t to, const struct rpc_header *header, uint64_t arrives_at);

/* caches.c. As a copy under a timed grant on that server's node. */
#define MEMBERSHIP_TIME (100 * NS_PER_MS)
err_t read_lent(struct fs *fs, uint64_t ticket, uint64_t offset, void *to, size_t bytes);

/* disks.c */
struct disk *disk_in(uint32_t node, uint32_t drive);
void add_disk(uint32_t node, uint64_t bytes);
void erase_disk(struct disk *disk);
void blank_disk(uint32_t node); /* its first */
void disk_lose_power(struct disk *disk);
uint8_t *take_image(uint32_t node);
void restore_image(uint32_t node, const uint8_t *image);
void damage_block(uint32_t node, uint64_t block, enum sector_fault fault);

/* structures.c */
size_t find_structures(uint32_t node, enum structure kind, struct array *places);
bool pick_structure(uint32_t node, enum structure kind, struct place *place);
void destroy_structure(uint32_t node, struct place place); /* all its copies */

/* space.c */
uint64_t reboot_missing_ten_files(void);

/* snapshots.c */
struct fs_snapshot take_snapshot(struct fs *fs, const char *name);
void remove_snapshots(struct fs *fs);

/* snapshot_faults.c: a workload beside those of faults.c. */
void snapshot_clients_prepare(void);
void snapshot_client_step(struct fs *fs);
void snapshot_clients_check(void);

/* accounts.c: another one. */
void quota_client_step(struct fs *fs);
void quota_clients_check(void);
void limit_first_account(uint64_t bytes); /* 0: none is set */
void limit_all_accounts(uint64_t bytes);
err_t write_as(struct fs *fs, uint32_t user, const char *path, uint64_t offset, uint64_t bytes);

/* locks.c */
void expire_grants(void); /* those of servers that are off, or isolated for longer than a lease */
void revoke_grants(const char *name_part);
void revoke_lease(uint32_t node);
void revoke_grants_of(uint32_t node);
bool is_granted(uint64_t fence);
uint32_t count_grants(const char *name_part);

/* helpers.c */
struct slice pattern(uint64_t seed, size_t bytes); /* starts with the seed; never freed */
err_t write_file(struct fs *fs, const char *path, uint32_t flags, struct slice data);
err_t read_file(struct fs *fs, const char *path, struct array *data);
void expect_file(struct fs *fs, const char *path, struct slice expected);
err_t make_directory(struct fs *fs, const char *path);
err_t lock_range(struct opener *o, uint8_t type, uint64_t first, uint64_t last);
err_t lock_whole(struct opener *o, uint8_t type, enum lock_call call); /* as flock */
struct name {
    char text[NAME_BYTES_MAX + 1];
};
size_t list_names(struct fs *fs, const char *path, struct array *names);
struct fs_status status_of(struct fs *fs, struct fs_store_row *sum);
void await_health(struct fs *fs);
/* Deletes all files, and expects no chunk and at most that many registers beyond the fixed ones to remain. */
void expect_no_garbage(struct fs *fs, uint64_t kept_registers);

void fixture_write(void);
void fixture_check(void);
void scenario_scale(void);
void scenario_faults(void);
void scenario_snapshot_faults(void);
void scenario_snapshots(void);
void scenario_snapshot_cut(void);
void scenario_snapshot_space(void);
void scenario_shortage(void);
void scenario_reserve(void);
void scenario_accepted_writes(void);
void scenario_quotas(void);
void scenario_quota_features(void);
void scenario_group_quota(void);
void scenario_backup_with_holes(void);
void scenario_open_files(void);
void scenario_shared_writes(void);
void scenario_write_order(void);
void scenario_terms(void);
void scenario_bad_links(void);
void scenario_laggards(void);
void scenario_many_rivals(void);
void scenario_values(void);
void scenario_joint_commits(void);
void scenario_joint_faults(void);

/* allocation.c */
void scenario_allocation(void);
err_t allocate_range(struct opener *o, enum allocate_action action, uint64_t offset, uint64_t bytes);
err_t set_xattr(struct opener *o, struct slice value); /* user.a */
void scenario_quota_cost(void);
void scenario_quota_faults(void);
void scenario_backup(void);
void scenario_model(void);
void scenario_corruption(void);
void scenario_full_disk(void);
void scenario_fencing(void);
void scenario_succession(void);
void scenario_locks(void);
void scenario_collection(void);
void scenario_large(void);
void scenario_membership(void);
void scenario_memory(void);
void scenario_departure(void);
void scenario_crowded_departure(void);
void scenario_names(void);
void scenario_births(void);
void scenario_doubt_during_eviction(void);
void scenario_interrupted_renames(void);
void scenario_staged_renames(void);
void scenario_bad_sectors(void);
void scenario_read_errors(void);
void scenario_forgetting(void);
void scenario_lost_pages(void);
void scenario_leaving(void);
void scenario_space(void);
void scenario_fill(void);
void scenario_conversion(void);
void scenario_conversion_in_turn(void);
void scenario_tails(void);
void scenario_repair_cost(void);
void scenario_paged_bitmap(void);
void scenario_large_mount(void);
void scenario_streamed_repair(void);
void scenario_cut_repair(void);
void scenario_long_scrub(void);
void scenario_disk_and_node(void);
void scenario_stalled_disk(void);
void scenario_drained_disk(void);
void scenario_few_nodes(void);
void scenario_mirrored_disks(void);
void scenario_mirror_choice(void);
void scenario_unmirror_full_disk(void);
void scenario_moved_disks(void);
void scenario_largest_roster(void);
void scenario_disk_faults(void);
void scenario_deep_queue(void);
void scenario_large_transfers(void);
void scenario_read_leases(void);
void scenario_lending(void);
void scenario_kept_states(void);
void scenario_mappings(void);
void scenario_mixed(void);
void scenario_last_copy(void);
void scenario_missed_deletion(void);
void scenario_power_cuts(void);
void scenario_long_absence(void);
void scenario_cut_formatting(void);
void scenario_small_writes(void);
void scenario_late_erasing(void);
void scenario_erased_spare(void);
void scenario_check_across_epochs(void);
void scenario_silent_sectors(void);
void scenario_scratch(void);
void scenario_scratch_and_repair(void);
void scenario_repair_spares_scratch(void);
void scenario_scratch_disks(void);
void scenario_discards(void);
void scenario_lock_shares(void);
void scenario_shared_flocks(void);
void scenario_thousand_flocks(void);
void scenario_everyday_work(void);
void scenario_space_after_upgrade(void);
void scenario_space_shares(void);
void scenario_long_count(void);
void scenario_wrong_dates(void);
void scenario_long_repair(void);
void scenario_former_marks(void);
void scenario_many_writers(void);
void scenario_many_writers_on_a_small_node(void);
void scenario_many_writers_on_small_disks(void);
void scenario_relays(void);
void scenario_retries(void);
void scenario_full_roster(void);
void scenario_clients(void);
void scenario_thousand_nodes(void);
void scenario_crowd_of_readers(void);
void scenario_crowd_on_slow_disks(void);
void scenario_crowd_on_slow_network(void);
