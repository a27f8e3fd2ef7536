/* Pipes, with or without a name.
 *
 * This module owns each pipe's bytes, its counts of open ends, and the callers that wait for it. It takes its pages
 * from the pool of the memory files, where a reserve keeps pipes working when /tmp is full.
 *
 * 1. A pipe exists while it has an open end. A named pipe holds its node for that long, and the node's tag is the
 *    pipe's index plus 1.
 * 2. A reader of an empty pipe and a writer to a full one become *waiters*. The readers are answered in the order of
 *    their arrival, and so are the writers. A pipe without ends has no waiters.
 * 3. A write of at most PIPE_ATOMIC_BYTES waits until the pipe has space for all of it.
 * 4. A busy pipe with one reader and one writer lends its bytes to them in a *ring* of shared memory, by the rules of
 *    abi/pipe_ring.h. While it has a ring, it has no waiters.
 * 5. Every use of a pipe's bytes by the server first takes them back from the ring. That cannot fail, because the pipe
 *    keeps pages for its whole capacity meanwhile. A question about readiness leaves the ring in place. */
#pragma once

#include "files/files.h"

#include <idl/directory.h>
#include <idl/pipe_ring.h>
#include <os/ring_server.h>

extern const struct pipe_ring_server ring_handlers;

void pipes_init(void);
err_t pipes_make(handle_t *read_end_out, handle_t *write_end_out);
err_t pipes_open_named(uint32_t node, uint32_t flags, struct request *r, struct directory_open_at_out *out);
/* Drops the waiters whose callers have given up. */
void pipes_drop_cancelled(void);
void rings_alarm(void);

/* ---- Each function below takes an open file of the kind OPEN_PIPE. ---- */

err_t pipes_read(struct open_file *file, struct request *r, const struct file_read_in *in, struct file_read_out *out);
err_t pipes_write(struct open_file *file, struct request *r, const struct file_write_in *in,
                  struct file_write_out *out);
err_t pipes_read_bulk(struct open_file *file, struct request *r, uint64_t offset, uint64_t length, uint32_t *count_out);
err_t pipes_write_bulk(struct open_file *file, struct request *r, uint64_t offset, uint64_t length,
                       uint32_t *written_out);
err_t pipes_unread(struct open_file *file, struct request *r, uint32_t count);
err_t pipes_peek(struct open_file *file, struct request *r, uint64_t length, uint32_t *count_out);
err_t pipes_resize(struct open_file *file, uint32_t bytes, uint32_t *capacity_out);
uint32_t pipes_filled(const struct open_file *file);
/* Lets the ends that have OPEN_DIRECT write packets. */
err_t pipes_allow_packets(const struct open_file *file);
void pipes_end_closed(struct open_file *file);

/* These leave a ring in place. */
bool pipes_are_packets_allowed(const struct open_file *file);
uint32_t pipes_node(const struct open_file *file); /* MEMFS_NONE: the pipe has no name */
uint64_t pipes_inode(const struct open_file *file);
void pipes_set_inode(const struct open_file *file, uint64_t inode);
/* The end is read or polled for input. */
void pipes_note_demand(const struct open_file *file);
uint32_t pipes_ready(const struct open_file *file, uint32_t events);
uint32_t pipes_ready_for_watch(const struct open_file *file);
struct watch_source *pipes_watchers(const struct open_file *file);

/* These serve checkpoints. The first fills in only the fields of the record that describe a pipe. */
void pipes_describe(const struct open_file *file, struct saved_file *saved);
err_t pipes_save_bytes(const struct open_file *file, uint64_t offset, struct capture_save_out *out);
err_t pipes_save_packets(const struct open_file *file, struct capture_save_out *out);
err_t pipes_load_packets(const struct open_file *file, const struct capture_load_in *in);
