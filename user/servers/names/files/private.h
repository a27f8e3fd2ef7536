/* What the files of this module share. */
#pragma once

#include "files.h"

/* locks.c */
void locks_init(uint32_t count); /* of locked ranges, and of waiting calls */
err_t locks_set(struct request *r, const struct file_lock_in *in, struct file_lock_out *out);
err_t locks_test(struct request *r, const struct file_lock_test_in *in, struct file_lock_test_out *out);
void locks_file_closed(uint32_t badge);

/* polls.c */
err_t polls_poll(struct request *r, const struct file_poll_in *in, struct file_poll_out *out);
err_t polls_watch(struct request *r, const struct file_watch_in *in, struct file_watch_out *out);
void polls_forget(struct open_file *file, uint64_t badge);
