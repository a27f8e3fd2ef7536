/* Reads the threads of a stopped process as its program sees them, for core files and for `job stack`. */
#pragma once

#include <abi/capture.h>

/* The program that links reading.c defines these. The second answers E_NOT_FOUND past the last thread. */
bool peek(uint64_t address, void *to, uint64_t bytes);
err_t peek_thread(size_t index, struct captured_thread *out);
void require(err_t err); /* does not return after an error */

/* Returns the array, with capacity for one element more than `count`. */
void *grow(void *array, size_t count, size_t element_bytes);

/* Each has the program's registers, not those of the Linux runtime. The caller frees them, also after an error. */
err_t threads_read(bool is_linux, struct captured_thread **threads_out, size_t *count_out);
err_t thread_read(bool is_linux, size_t index, struct captured_thread *out); /* one of them, or E_NOT_FOUND */
/* False for the Linux runtime's own threads, and for those that have not started. */
bool thread_is_programs(const struct captured_thread *t, bool is_linux);
uint32_t thread_id(const struct captured_thread *threads, size_t index, uint32_t pid);
