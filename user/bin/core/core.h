/* Writes the core file of a stopped process (abi/core.h), in the format of Linux on x86-64.
 *
 * - The process may have written anything. Whatever is read from it is bounded before it is used.
 * - Files are reached only through handles of that process.
 * - The file has the ELF header, the notes, the pages and then the program headers, so memory is read only once. */
#pragma once

#include <abi/core.h>
#include <base/elf.h>
#include <os/capture.h>
#include <os/startup.h>
#include <stdio.h>

#include <stopped/reading.h>

struct core_ids {
    int32_t pid, parent, group, session;
};

extern struct crashed {
    handle_t process;
    struct core_ids ids;
    struct process_info info;
    struct startup startup;
    struct core_settings settings;
    uint32_t signal;
    uint64_t limit_bytes;
    struct captured_thread *threads; /* with the program's registers, not those of the Linux runtime */
    size_t thread_count;
} crashed;

static inline struct sys_result capture(enum capture_op op, handle_t subject, uint64_t b, void *c, uint64_t d)
{
    return os_capture(os_startup_handle(STARTUP_SYSTEM), op, subject, b, (uint64_t)c, d);
}

/* main.c */
/* Removes the file, tells the user and exits. */
_Noreturn void fail(const char *reason);

/* notes.c */
bool is_linux(void);
void notes_write(FILE *to);

/* memory.c */
void memory_write(void);

/* output.c */
void output_begin(int fd, const void *notes, size_t bytes);
/* Pages follow in rising order. `is_sparse`: those that do not follow are zeros; otherwise a file has them. */
void output_range(struct core_range range, uint32_t vm_flags, bool is_sparse);
/* False: the limit is reached. */
bool output_page(uint64_t address, const void *page);
/* Closes the file. False: memory was left out because of the limit. */
bool output_end(void);
