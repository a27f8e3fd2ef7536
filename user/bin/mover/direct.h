/* The stream of a direct move, from the mover that saves a task (send.c) to the one that restores it on the new node
 * (receive.c). lib/sched/moves/direct.c has the protocol around it. The stream is a pipe of the new node, so the link
 * between the nodes encrypts and checks it. It is never stored.
 *
 * The receiver keeps pages in spaces, and a later page replaces an earlier one at the same place:
 *
 *     a process's private pages     a Process that never runs. The restored process takes over its page tables.
 *     a Memory that cannot change   the Memory that the task will get
 *     other Memory, and files       one more Process for all. The restore frees each page that it has copied.
 *
 * So no page is held twice, and the image, which comes last, lists none. */
#pragma once

#include "mover.h"

#define OBJECTS_SPACE 0u /* the others have the serial of their process or Memory */
#define LINE_BYTES    (PAGE_BYTES / 64)

enum part_kind {
    PART_PAGE = 1, /* the page follows */
    PART_LINES,    /* `more` has a bit for each line of the page that follows; the others stay */
    PART_GAP,      /* there are no pages from `at` up to `more` */
    PART_ENDED,    /* the process has */
    PART_FIXED,    /* the space is a Memory of `at` bytes, with the flags `more` */
    PART_EXTENT,   /* the object with the id `space` lies in OBJECTS_SPACE from `at` up to `more` */
    PART_IMAGE     /* its header and its body follow */
};

struct part {
    uint64_t kind, space, at, more;
};

static inline uint64_t now_ns(void)
{
    return os_clock(CLOCK_ID_MONOTONIC_NS);
}

/* ---- stream.c. These block. ---- */

void stream_put(const void *bytes, size_t count);
void stream_flush(void);
uint64_t stream_take_sending_ns(void); /* spent on compressing and writing since the last call */
void stream_get(void *to, size_t count);

/* ---- send.c. Each sends what has changed since the last round. ---- */

/* Both return how many pages there are. */
uint64_t send_process(handle_t process, uint64_t serial);
uint64_t send_memory(handle_t memory, uint64_t offset, uint64_t end, uint64_t id);
void send_file(handle_t file, uint64_t bytes, uint64_t id);
void send_fixed(const struct object *o, uint64_t offset, uint64_t end);
/* Both return the bytes of the round, before compression. */
uint64_t send_end_round(void);
uint64_t send_finish(void);

/* ---- receive.c ---- */

/* Up to and with the image. */
void receive_task(void);
void received_adopt(uint64_t serial, handle_t process);
handle_t received_fixed(uint64_t serial); /* HANDLE_NONE: it came as other Memory does */
void received_load(uint64_t id, page_sink *sink, handle_t to);
bool received_page_is(uint64_t id, uint64_t at, const void *page);
