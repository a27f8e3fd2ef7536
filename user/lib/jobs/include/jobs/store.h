/* Durable storage for the inputs and the finished logs of jobs, on the cluster file system. Functions return 0 or an
 * errno value. */
#pragma once

#include <sched/spec.h>
#include <stdio.h>

#define STORE_MOUNT    "/data"
#define STORE_PATH_MAX 1024u

/* ---- inputs, named by their SHA-256 in hex ---- */

int store_hash_file(const char *path, char hash_out[SCHED_HASH_CHARS + 1]);
/* Copies a file in unless its content is there. The caller holds a JOB_INTENT_UPLOAD connection. EBADMSG: the content
 * does not match the hash. */
int store_put_input(const char *hash, const char *path, uint64_t token);
int store_get_input(const char *hash, const char *path);
void store_input_path(const char *hash, char path_out[STORE_PATH_MAX]);
int store_sweep_inputs(bool (*is_used)(const char *name, void *context), void *context);

/* ---- logs: a directory per job, a segment file per writer, a record per attempt that wrote output ---- */

#define STORE_LOG_MAGIC 0x31474f4cu /* "LOG1" */

struct store_log_record {
    uint32_t magic, rank, allocation;
    uint32_t bytes;   /* of output, which follows */
    uint64_t dropped; /* bytes before those that were not kept */
};

/* Opens a segment for appending; its records are durable once fclose() succeeds. EFBIG: it has reached its limit. */
int store_log_append(uint64_t job, uint64_t token, const char *writer, FILE **segment_out);
/* Calls `visit` with the path of each of a job's segments, until it returns an error. */
int store_log_segments(uint64_t job, uint64_t token, int (*visit)(const char *path, void *context), void *context);
/* The name of a job's directory starts with its id. */
int store_sweep_logs(bool (*is_used)(const char *name, void *context), void *context);

/* Removes a file, or a directory with its contents. */
int store_remove_tree(const char *path);
