/* Counters, which are what eventfd and timerfd open. They live in this server so that fork and exec share them.
 *
 * This module owns the struct counter in each open file of the kind OPEN_COUNTER, and the list of armed timers.
 *
 * 1. No request on a counter waits. The caller gets E_AGAIN, and the C library then polls.
 * 2. A timer is armed only until its next expiration. A read adds the expirations that have passed since, so a short
 *    interval costs nothing while nobody reads.
 * 3. An inotify queue is a counter of the type COUNTER_INOTIFY. It uses only the counter's watchers, and the module of
 *    change events holds its contents. */
#pragma once

#include "names.h"

#include <os/watch.h>

struct open_file;
struct saved_file;

/* Only this module uses the fields. */
struct counter {
    uint32_t type;                              /* enum counter_type */
    bool follows_date, reports_steps, has_step; /* see follow_date */
    uint64_t inode, count, deadline_ns, interval_ns;
    int64_t date_offset_ns; /* from the monotonic clock, when deadline_ns was computed */
    uint64_t checked_ns;
    struct open_file *next, **link; /* among the armed timers; link NULL: it is not */
    struct watch_source watchers;
};

err_t counters_make(struct request *r, const struct names_counter_in *in, struct names_counter_out *out);
err_t counters_timer(struct request *r, const struct file_timer_in *in, struct file_timer_out *out);
err_t counters_open_queue(handle_t *handle_out, struct open_file **file_out);
/* Accepts any open file, and NULL. */
bool counters_is_queue(const struct open_file *file);
void counters_alarm(void);

/* The functions below take an open file of the kind OPEN_COUNTER. */
err_t counters_read(struct open_file *file, uint32_t bytes, struct file_read_out *out);
err_t counters_write(struct open_file *file, const struct file_write_in *in, struct file_write_out *out);
uint32_t counters_ready(const struct open_file *file);
struct watch_source *counters_watchers(struct open_file *file);
uint64_t counters_inode(const struct open_file *file);
void counters_set_inode(struct open_file *file, uint64_t inode);
void counters_closed(struct open_file *file);
/* These two serve checkpoints. They handle only the fields of the record that describe a counter. */
void counters_describe(const struct open_file *file, struct saved_file *saved);
void counters_load(struct open_file *file, const struct saved_file *saved);
