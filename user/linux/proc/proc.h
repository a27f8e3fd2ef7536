/* The contents of /proc and /sys. They know nothing of how a path is resolved: nodes.c does that. */
#pragma once

#include <shoal/proc_mount.h>
#include <sys/resource.h>

#include "../files/files.h"

#define NS_PER_TICK (NS_PER_S / TICKS_PER_S)

/* In the path of a file, a % stands for a pid, and a # for a thread, a descriptor, a CPU, a cache or a NUMA node. 0:
 * the path has none. */
struct proc_subject {
    pid_t pid;
    int number, outer; /* the last #, and the one before it */
};

/* Returns 0 or an errno value. */
typedef int process_writer(FILE *to, const struct proc_subject *subject);
typedef void part_writer(FILE *to, const struct proc_subject *subject, int part);
typedef int process_setter(const struct proc_subject *subject, const char *text);
/* Without a handle or a target in the result, the link leads where its text says. */
struct proc_link {
    struct linked_file *file;
    char *target; /* PATH_BYTES; empty at first */
};
typedef err_t link_follower(const struct proc_subject *subject, struct proc_link out);

/* It has one of `text`, `write`, `of_process`, `of_part` and `is_memory`. */
struct proc_file {
    const char *path;
    const char *text;
    void (*write)(FILE *to, int number);
    process_writer *of_process;
    part_writer *of_part;
    process_setter *set;
    link_follower *follow;
    int part;
    bool is_link;
    bool is_memory;
};

/* ---- proc.c ---- */

err_t proc_link_text(const struct proc_file *link, const struct proc_subject *subject, char target_out[PATH_BYTES]);

/* ---- proc_files.c ---- */

extern const struct proc_file proc_files[]; /* grouped by directory; ends with {0} */
int proc_mount_id(uint32_t device);

/* ---- proc_process.c ---- */

int proc_next_process(int least); /* 0 begins a new list */
int proc_next_thread(pid_t pid, int least);
size_t proc_count_processes(void);
int write_part(FILE *to, pid_t pid, enum process_part part, bool is_text);
process_writer write_arguments, write_environment, write_limits, write_name, write_pages, write_stat, write_status;

/* ---- proc_memory.c ---- */

int proc_memory_open(pid_t pid, struct note *note); /* returns 0 or an errno value */
long proc_memory_copy(int fd, const struct note *note, const struct iovec *pieces, int count, off_t offset,
                      bool writes);
process_writer write_auxiliary;

/* ---- views.c ---- */

/* How the paths of a process relate to the caller's. */
struct proc_view {
    pid_t pid;
    bool is_own;   /* they mean the same */
    bool is_local; /* it has this node's name space */
    handle_t root; /* of its layer; HANDLE_NONE if it has none, or the view is the caller's own */
};

/* After an error, the view is the caller's own. Close it in both cases. */
err_t proc_view_open(pid_t pid, struct proc_view *view_out);
void proc_view_close(struct proc_view *view);
/* Its root directory, which the caller closes. */
err_t proc_view_open_top(const struct proc_view *view, handle_t *directory_out);
/* Puts /proc/PID/root before a path of that process, if the caller needs it to reach the file. */
err_t proc_view_reach(const struct proc_view *view, char path[PATH_BYTES]);
/* The same, but only for a task's copy of a file, which has one path for all processes with its node's name space. */
void proc_view_reach_input(const struct proc_view *view, char path[PATH_BYTES]);

/* ---- links.c ---- */

/* What an error of the process server means for a path. */
err_t proc_error(err_t of_server);
/* Rewrites the path for the caller, and returns it. */
const char *proc_file_name(struct shown_name *name);
/* The same for a file of the view's process. */
const char *proc_file_name_in(const struct proc_view *view, struct shown_name *name);
bool proc_shows_files(pid_t pid);
int proc_next_descriptor(pid_t pid, int least);
err_t proc_take_descriptor(const struct proc_subject *subject, struct linked_file *file_out);
uint32_t proc_descriptor_mode(const struct proc_subject *subject);
process_writer write_descriptor, write_descriptor_state, write_directory, write_program, write_root;
link_follower follow_descriptor, follow_directory, follow_program, follow_root;

/* ---- maps.c, mapped_files.c ---- */

process_writer write_mappings, write_mapping_sizes, write_mapping_sums;
extern struct shown_mappings mapped_files;
/* The range now shows this file, or with -1 none. */
void mapped_files_set(uint64_t start, uint64_t bytes, int fd, uint64_t offset);
void mapped_files_move(uint64_t from, uint64_t bytes, uint64_t to, uint64_t new_bytes);
/* Leaves the name unchanged if no file is mapped there. */
void mapped_file_at(uint64_t address, uint64_t *offset_out, struct shown_name *name_out);

/* ---- socket_tables.c ---- */

#define SOCKET_TABLE(family, type) ((family) << 8 | (type)) /* a part; the type of Unix sockets is 0 */
part_writer write_sockets;

/* ---- sysvipc.c ---- */

process_writer write_queues, write_segments, write_set_limits, write_sets;
part_writer write_queue_limit, write_segment_limit; /* the part is an offset in struct msginfo or shminfo */

/* ---- settings.c ---- */

process_setter set_dump_filter, set_oom_adjustment, set_thread_name;
process_writer write_dump_filter, write_oom_adjustment;

/* ---- system.c ---- */

struct linux_limit {
    int native;
    const char *name, *unit;
};
extern const struct linux_limit linux_limits[RLIM_NLIMITS]; /* by Linux's numbers */
struct node_activity activity_now(void);

/* io_counts.c */
int write_io_counts(FILE *to, const struct proc_subject *s);
