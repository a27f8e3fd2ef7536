/* The reader of one node's stacks (abi/sampling.h). The processes may have written anything, so whatever is read from
 * them is bounded before it is used. */
#pragma once

#include <abi/sampling.h>
#include <limits.h>
#include <os/startup.h>

#include "ranks.h"
#include "unwinder.h"
#include <stopped/reading.h>

/* Where user/libos/program.ld and user/linux/rules.mk put the code. */
#define SDK_START     0x400000u
#define RUNTIME_START 0x7f000000u
#define RUNTIME_END   0x80000000u

struct copied_thread {
    struct thread_registers registers;
    uint64_t serial;
    uint32_t id;
    uint64_t start, bytes; /* of the copy of its stack */
    uint8_t *stack;
    bool is_main;
    size_t index;      /* among the threads of the process, at the first pause */
    bool exceeds_copy; /* its frames reach beyond that copy, or the copy is not from one pause */
    struct stack_frame *frames;
    size_t frame_count;
};

/* The process that is being read. */
extern struct sample {
    struct task_member process;
    uint32_t task;
    bool is_linux;
    char *strings; /* its startup block, which the next three point into */
    const char *first_argument, *directory;
    struct variables variables;
    struct copied_thread *threads;
    size_t thread_count;
    uint64_t paused_ns;
} sample;

/* main.c: adds an error about the process to the report. */
void complain(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* sample.c. The first pauses the process, fills in `sample` with the frames, and enters the process's image.
 * Without `counts_idle`, it leaves out the threads that wait. */
err_t sample_take(bool counts_idle);
void sample_free(void);

/* objects.c. The list is valid until the next one. */
void objects_list(struct address_space *space);
int object_open(const struct object *object);
