/* The node server. Its first thread answers abi/idl/node.msg. Six more keep the clock (clock.c), store events
 * (recorder.c), follow the kernel log (log.c), read the disks' health (disk_health.c), choose the voters (voters.c) and
 * wait for a shutdown (shutdown.c). While nothing happens, only the clock and syslog send frames: a few every two
 * minutes. */
#pragma once

#include <abi/encryption.h>
#include <abi/node_set.h>
#include <base/time_units.h>
#include <control/events.h>
#include <control/node.h>
#include <idl/cluster.h>
#include <os/log.h>
#include <os/serve.h>
#include <os/service.h>
#include <os/setting.h>
#include <os/startup.h>
#include <os/sync.h>
#include <os/syscall.h>
#include <shoal/cluster.h>
#include <shoal/keys.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ANSWER_MS 2000u /* of another node, or of the quorum */

enum { ROLE_LEADER = 4 };

/* A walk through the nodes in rising order, from the number `position` on. The rest starts out zeroed. */
struct members {
    uint32_t position, count, index;
    bool has_wrapped;
    struct cluster_node rows[CLUSTER_NODES_ROWS_MAX / sizeof(struct cluster_node)];
};

/* nfs_locks.c */
void nfs_locks_thread(void); /* it ends soon after the node has joined */

/* members.c */
struct cluster_status status_read(void);                    /* zeroed after an error */
const struct cluster_node *members_next(struct members *m); /* NULL: there are no more */
/* After the highest node it continues with the lowest, and it ends before `first`. */
const struct cluster_node *members_next_around(struct members *m, uint32_t first);
bool member_read(uint32_t node, struct cluster_node *out);

/* main.c */
bool can_commit(const struct cluster_status *status);
bool is_admin(handle_t authority);
bool has_restarted(void); /* this server, since the boot */

/* clock.c */
void clock_thread(void);
bool clock_is_set(void); /* by a source other than the hardware clock */
err_t clock_handle_read(struct request *r, const struct node_clock_in *in, struct node_clock_out *out);
err_t clock_handle_set(struct request *r, const struct node_set_time_in *in, struct node_set_time_out *out);

/* survey.c */
#define CLOCK_TRIES 8u /* for a precise reading */
struct survey {
    struct control_clock best; /* if no clock is set: the median of up to 64 */
    uint32_t best_node;        /* 0: no other node has a better one */
    bool lacks_members;        /* for that median */
};
/* Blocks. It asks 63 nodes, and more only until one has a clock that is set and of this generation. */
struct survey clock_survey(const struct control_clock *own, uint32_t own_node, uint64_t generation);

/* recorder.c */
void recorder_init(void);
void recorder_thread(void);
void event_add(const char *kind, uint32_t node, const char *format, ...) __attribute__((format(printf, 3, 4)));
#define THIS_NODE CONTROL_THIS_NODE
/* Blocks. Returns whether no event is left. */
bool events_flush(void);
err_t recorder_handle_record(struct request *r, const struct node_record_in *in, struct node_record_out *out);
err_t recorder_handle_report(struct request *r, const struct node_report_in *in, struct node_report_out *out);

/* observe_members.c: for the leader's recorder; it blocks. */
void observe_members(const struct cluster_status *status);

/* observe.c: for the recorder's thread; these block. */
void observe_restart(const struct cluster_status *status);
void observe_store(const struct cluster_status *status);
void observe_log_line(enum log_event event, const char *line); /* for the log's thread; it does not block */

/* disk_health.c */
void disk_health_init(void);
void disk_health_thread(void);
void disk_health_refresh(void); /* soon; it does not block */
err_t disk_health_handle_read(struct request *r, const struct node_disks_in *in, struct node_disks_out *out);

/* encryption.c */
#define BADGE_ADMIN 2u /* of callers that came through NODE_ADMINS_OFFER */
err_t encryption_handle_rows(struct request *r, const struct node_encryption_in *in, struct node_encryption_out *out);
err_t encryption_handle_convert(struct request *r, const struct node_encrypt_in *in, struct node_encrypt_out *out);
void encryption_convert_log_disk(uint32_t own_node); /* if that was asked for; the last step of a shutdown */

/* labels.c: blocks. Returns whether the configured labels are set. */
bool labels_apply(const struct cluster_status *status);

/* log.c */
void log_init(void);
void log_thread(void);
uint64_t log_end(void);
bool log_has_event(uint64_t from, enum log_event event);
void log_review_holders(const struct cluster_status *status);
void log_store_end(const struct cluster_status *status); /* blocks; for a shutdown, which no other node may outlast */

/* kept_lines.c */
void kept_lines_review(void); /* blocks, and needs a quorum */
err_t kept_handle_keep(struct request *r, const struct node_keep_lines_in *in, struct node_keep_lines_out *out);
err_t kept_handle_read(struct request *r, const struct node_last_lines_in *in, struct node_last_lines_out *out);
#define BADGE_SERVER 1u /* of callers that came through NODE_SERVERS_OFFER */

/* syslog.c: blocks. False: the message could not be sent yet. Without the setting, it is dropped. */
bool syslog_send(const char *id, enum log_severity severity, uint64_t time_ms, const char *text);
void syslog_skip(void);       /* counts a message that could not be sent and will not be retried */
void syslog_send_count(void); /* if it is due */

/* voters.c */
void voters_thread(void);

/* shutdown.c */
#define LINGER_US 700000u /* for the other nodes to see that this one has stopped */
void shutdown_thread(void);
bool shutdown_has_begun(void);
void shutdown_renew(void); /* the kernel's time limit */
err_t shutdown_handle_all_stopped(struct request *r, const struct node_all_stopped_in *in,
                                  struct node_all_stopped_out *out);
err_t shutdown_handle_stopped(struct request *r, const struct node_stopped_in *in, struct node_stopped_out *out);

/* barrier.c */
void barrier_await(uint32_t own_node, uint64_t deadline); /* blocks */
bool barrier_is_passed(void);
