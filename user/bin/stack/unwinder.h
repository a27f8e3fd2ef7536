/* Turns a thread's registers and memory into named frames, with elfutils. It makes no call that only Shoal has. */
#pragma once

#include <abi/signal.h>
#include <stacks/report.h>

#define FRAMES_MAX 256u

/* A program or library in a process. */
struct object {
    uint64_t start, end;
    uint64_t identity; /* equal for copies of one file */
    const char *name;
    const void *symbols; /* a table of <base/symtab.h>, which stays valid and replaces the file; or NULL */
    size_t symbol_bytes;
};

struct address_space {
    const struct object *objects;
    size_t object_count;
    uint64_t hidden_start, hidden_end; /* frames of this code are left out */
    bool (*read)(uint64_t address, uint64_t *word_out);
    int (*open)(const struct object *object); /* returns a descriptor, or -1 */
    bool (*read_code)(uint64_t address, void *to, uint64_t bytes);
};

/* The space must stay valid until the next call. Objects of a recent one are not opened again. */
void unwinder_enter(const struct address_space *space);
/* Returns the number of frames, whose strings stay valid. The last frame of a deeper stack is called "...". */
size_t unwind(const struct thread_registers *registers, struct stack_frame frames[FRAMES_MAX]);
