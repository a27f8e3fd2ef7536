/* Durable storage for the inputs and the logs of jobs, on the cluster file system. Functions return 0 or an
 * errno value. */
#pragma once

#include <sched/spec.h>
#include <stdio.h>

#ifndef STORE_MOUNT /* host tests have their own */
#define STORE_MOUNT "/data"
#endif
#define STORE_PATH_MAX 1024u

/* ---- inputs, named by their SHA-256 in hex ---- */

int store_hash_file(const char *path, char hash_out[SCHED_HASH_CHARS + 1]);
/* Copies a file in unless `user`, who owns this process's files, or an admin has stored its content. The caller holds a
 * JOB_INTENT_UPLOAD connection. EBADMSG: the content does not match the hash. */
int store_put_input(const char *hash, const char *path, uint32_t user, uint64_t token);
/* Writes it to an empty file. */
int store_get_input(const char *hash, int out);
void store_input_path(const char *hash, char path_out[STORE_PATH_MAX]);
int store_sweep_inputs(bool (*is_used)(const char *path, void *context), void *context);

/* ---- logs: a directory per job and a segment file per writer, in the format of log.h ---- */

#define STORE_SEGMENT_BYTES 64u
#define STORE_LOG_TRIMMED   "trimmed" /* the name of an empty segment, which says that others were removed */

struct log_writer {
    uint64_t job, token;
    uint64_t limit_bytes;              /* of the job's log; 0: none */
    uint32_t reader;                   /* as for store_restrict() */
    char name[40];                     /* begins with the node's number, and has no dot */
    char segment[STORE_SEGMENT_BYTES]; /* the name of the one that was opened */
};

/* Opens a segment for appending; its records are durable once fclose() succeeds. */
int store_log_append(struct log_writer *writer, FILE **segment_out);
/* Calls `visit` with the path of each of a job's segments, until it returns an error. */
int store_log_segments(uint64_t job, uint64_t token, int (*visit)(const char *path, void *context), void *context);
/* One segment or, with NULL, all of them, its steps, samples and marks, and what undos have kept for the job. */
int store_log_remove(uint64_t job, uint64_t token, const char *segment);
void store_steps_path(uint64_t job, uint64_t token, char path_out[STORE_PATH_MAX]); /* see step_history.h */
void store_usage_path(uint64_t job, uint64_t token, char path_out[STORE_PATH_MAX]); /* see usage_series.h */
/* A directory with a mark for each output file that has been emptied for all the job's tasks. */
void store_marks_path(uint64_t job, uint64_t token, char path_out[STORE_PATH_MAX]);
/* The name of a job's directory starts with its id. */
int store_sweep_logs(bool (*is_used)(const char *path, void *context), void *context);

/* ---- files ---- */

#define STORE_ROOT  STORE_MOUNT "/.jobs"
#define UNDONE_ROOT STORE_ROOT "/undone" /* has a directory for each job, named by its id, for what undos take back */

#define STORE_ANYONE UINT32_MAX

/* Opens a file for writing, and creates it and missing directories if need be. Returns -1 with errno. A new file is
 * readable by admins, and by `reader` if that is an account or else by the user role; with STORE_ANYONE, by all. */
int store_create(char *path, int flags, uint32_t reader);
/* Gives an open file those permissions. */
int store_restrict(int fd, uint32_t reader);
int store_write_all(int fd, const void *bytes, size_t count);
/* Calls `visit` with the path of each entry, until it returns an error. A missing directory has no entries. */
int store_each_entry(const char *directory, int (*visit)(const char *path, void *context), void *context);
/* Removes a file, or a directory with its contents. */
int store_remove_tree(const char *path);
/* The same for a directory in /tmp whose contents a user can change meanwhile. Its parent must be an admin's. */
int store_remove_users_tree(const char *path);
/* Removes the entries of a directory that are not used. */
int store_sweep(const char *directory, bool (*is_used)(const char *path, void *context), void *context);
