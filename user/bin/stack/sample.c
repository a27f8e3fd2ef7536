/* Reads the stacks of one process. Every frame comes from memory as it was during one pause.
 *
 * 1. The first pause copies the registers, the inner end of each stack, and the mappings. Unwinding reads files, which
 * is slow, so it follows the pause.
 * 2. If a thread's frames reach beyond its copy, a later pause reads that thread again and unwinds it at once. Many
 * such threads take several pauses, between which the process runs.
 * 3. On a busy node, the kernel may end a pause before the reading does. What that pause has read is discarded, and its
 * threads are read again as in rule 2, at first one in each pause. */
#include <abi/monitor.h>
#include <base/try.h>
#include <idl/sampling.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/syscall.h>
#include <shoal/volumes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "stack.h"

#define STACK_BYTES      (128u << 10)
#define ALL_STACKS_BYTES (16u << 20)
#define RED_ZONE_BYTES   128u
#define TURN_POLL_US     5000
#define PREVIEW_PAGES    256u
#define OVERRUNS_MAX     4u                      /* in a row, for one thread */
#define UNWINDING_MS     (SAMPLING_PAUSE_MS / 3) /* after that, a pause takes on no further thread */

struct sample sample;

static struct copied_thread *unwound;
static uint64_t paused_at;

/* The page outside its copy that the unwinding of one thread has last read. */
static struct {
    bool is_valid;
    uint64_t address;
    uint8_t bytes[PAGE_BYTES];
} window;

/* The first unwinding follows large stacks into the running process, so that their files are open before a later pause.
 * Outside a pause, the server checks all of the process's handles for each read, so only this many pages are read. */
static uint64_t pages_left;

static handle_t server(void)
{
    return os_startup_handle(STARTUP_CONTROL);
}

/* Returns how many bytes it could read. */
static uint64_t peek_some(uint64_t address, void *to, uint64_t bytes)
{
    static struct os_memory buffer;
    uint64_t done = 0;
    if (!buffer.at)
        require(os_memory_create(STACK_BYTES, 0, &buffer));
    for (uint32_t count = STACK_BYTES; done < bytes && count == STACK_BYTES; done += count) {
        if (sampling_read(server(), DEADLINE_NEVER, sample.process.pid, address + done, buffer.handle, 0,
                          MIN(bytes - done, STACK_BYTES), &count))
            break;
        memcpy((char *)to + done, buffer.at, count);
    }
    return done;
}

bool peek(uint64_t address, void *to, uint64_t bytes)
{
    return peek_some(address, to, bytes) == bytes;
}

err_t peek_thread(size_t index, struct captured_thread *out)
{
    const err_t err =
        sampling_thread(server(), DEADLINE_NEVER, sample.process.pid, (uint32_t)index, out, sizeof *out, NULL);
    return err == E_NO_ENTRY ? E_NOT_FOUND : err;
}

static err_t copy_strings(void)
{
    struct startup s;
    if (!peek(STARTUP_VA, &s, sizeof s))
        return E_NOT_FOUND;
    if (s.argv_offset > s.envv_offset || s.envv_offset > s.cwd_offset || s.cwd_offset > 2 * STARTUP_ARGUMENTS_MAX)
        return E_CORRUPT;
    sample.strings = calloc(s.cwd_offset + PATH_MAX + 1, 1);
    if (!sample.strings)
        return E_NO_MEMORY;
    (void)peek_some(STARTUP_VA, sample.strings, s.cwd_offset + PATH_MAX);
    sample.first_argument = sample.strings + s.argv_offset;
    sample.directory = sample.strings + s.cwd_offset;
    sample.variables = (struct variables){sample.strings + s.envv_offset, sample.directory};
    return E_OK;
}

static err_t copy_thread(const struct captured_thread *from, size_t index, uint32_t id, uint64_t bytes)
{
    struct copied_thread t = {from->registers,        from->serial,  id, from->registers.rsp - RED_ZONE_BYTES,
                              .stack = malloc(bytes), .index = index};
    if (!t.stack)
        return E_NO_MEMORY;
    t.bytes = peek_some(t.start, t.stack, bytes);
    sample.threads = grow(sample.threads, sample.thread_count, sizeof t);
    sample.threads[sample.thread_count++] = t;
    return E_OK;
}

/* The pause parks a running thread, and leaves a waiting one in its call. */
static bool was_running(const struct captured_thread *t)
{
    return t->position == THREAD_IS_PARKED || t->position == THREAD_IS_BUSY;
}

/* E_AGAIN: the Linux runtime is still loading the program. */
static err_t copy_threads(bool counts_idle)
{
    struct captured_thread *threads;
    size_t count, seen = 0;
    uint64_t magic;
    sample.is_linux = peek(PROCESS_PARTS_VA, &magic, sizeof magic) && magic == PROCESS_PARTS_MAGIC;
    err_t err = threads_read(sample.is_linux, &threads, &count);
    sample.is_linux |= count && threads->registers.rip >= RUNTIME_START && threads->registers.rip < RUNTIME_END;
    for (size_t i = 0; i < count && !err; i++) {
        if (!thread_is_programs(&threads[i], sample.is_linux))
            continue;
        if (counts_idle || was_running(&threads[i]))
            err = copy_thread(&threads[i], i, thread_id(threads, i, sample.process.pid),
                              MIN(STACK_BYTES, ALL_STACKS_BYTES / count));
        if (!seen++ && sample.thread_count)
            sample.threads->is_main = true;
    }
    free(threads);
    if (err || seen)
        return err;
    return count ? E_AGAIN : E_NOT_FOUND;
}

static bool read_through_window(uint64_t address, uint64_t *word_out)
{
    const uint64_t offset = address % PAGE_BYTES;
    if (offset > PAGE_BYTES - sizeof *word_out)
        return peek(address, word_out, sizeof *word_out);
    if (!window.is_valid || window.address != address - offset) {
        pages_left--;
        window.address = address - offset;
        window.is_valid = peek(window.address, window.bytes, PAGE_BYTES);
    }
    if (window.is_valid)
        memcpy(word_out, window.bytes + offset, sizeof *word_out);
    return window.is_valid;
}

static bool read_word(uint64_t address, uint64_t *word_out)
{
    const uint64_t offset = address - unwound->start;
    if (offset < unwound->bytes && unwound->bytes - offset >= sizeof *word_out) {
        memcpy(word_out, unwound->stack + offset, sizeof *word_out);
        return true;
    }
    const bool may_read = pages_left > 0, is_read = may_read && read_through_window(address, word_out);
    unwound->exceeds_copy |= is_read || !may_read;
    return is_read;
}

static void find_frames(struct copied_thread *t)
{
    static struct stack_frame frames[FRAMES_MAX];
    unwound = t;
    window.is_valid = false;
    t->frame_count = unwind(&t->registers, frames);
    t->frames = reallocarray(t->frames, t->frame_count + 1, sizeof *frames);
    require(t->frames ? E_OK : E_NO_MEMORY);
    memcpy(t->frames, frames, t->frame_count * sizeof *frames);
}

static err_t pause_process(handle_t *root_out)
{
    err_t err;
    for (;;) {
        err = sampling_pause(server(), DEADLINE_NEVER, sample.process.pid, root_out);
        if (err != E_AGAIN)
            break;
        usleep(TURN_POLL_US); /* another `job stack` is reading it */
    }
    paused_at = os_deadline_ms(0);
    return err;
}

/* Returns the error of the work during the pause, if there is one. E_TIMED_OUT: the pause had ended already. */
static err_t resume_process(err_t of_work)
{
    const err_t err = sampling_resume(server(), DEADLINE_NEVER, sample.process.pid);
    sample.paused_ns += os_deadline_ms(0) - paused_at;
    return of_work ? of_work : err;
}

/* A thread's index falls when earlier threads end. One that has itself ended since the first pause gets no frames. */
static err_t read_again(struct copied_thread *t)
{
    struct captured_thread now;
    t->frame_count = 0;
    for (size_t index = t->index + 1; index-- > 0;) {
        const err_t err = thread_read(sample.is_linux, index, &now);
        if (err && err != E_NOT_FOUND)
            return err;
        if (err || now.serial != t->serial)
            continue;
        t->registers = now.registers;
        t->bytes = 0;
        find_frames(t);
        break;
    }
    return E_OK;
}

/* Returns the number of threads if there is none. */
static size_t large_stack_from(size_t index)
{
    while (index < sample.thread_count && !sample.threads[index].exceeds_copy)
        index++;
    return index;
}

/* One pause. It reads the thread at *next, and further ones for that long. It advances *next past them. */
static err_t read_some_large_stacks(size_t *next, uint64_t ms)
{
    handle_t root = HANDLE_NONE;
    err_t err = pause_process(&root);
    if (err)
        return err;
    if (root)
        os_handle_close(root);
    const uint64_t until = os_deadline_ms(ms);
    do {
        err = read_again(&sample.threads[*next]);
        *next = large_stack_from(*next + 1);
    } while (!err && *next < sample.thread_count && os_deadline_ms(0) < until);
    return resume_process(err);
}

static err_t read_large_stacks(void)
{
    uint32_t overruns = 0;
    pages_left = UINT64_MAX;
    for (size_t next = large_stack_from(0); next < sample.thread_count;) {
        const size_t first = next;
        const err_t err = read_some_large_stacks(&next, overruns ? 0 : UNWINDING_MS);
        if (err && err != E_TIMED_OUT)
            return err;
        overruns = err ? overruns + 1 : 0;
        if (overruns == OVERRUNS_MAX) {
            complain("it continued before its stacks were read, so they may be wrong");
            return E_OK;
        }
        if (err)
            next = first;
        if (next < sample.thread_count)
            usleep(UNWINDING_MS * 1000);
    }
    return E_OK;
}

err_t sample_take(bool counts_idle)
{
    static struct address_space space = {.hidden_start = RUNTIME_START,
                                         .hidden_end = RUNTIME_END,
                                         .read = read_word,
                                         .open = object_open,
                                         .read_code = peek};
    handle_t root = HANDLE_NONE;
    TRY(pause_process(&root));
    err_t err = copy_strings();
    if (!err)
        err = copy_threads(counts_idle);
    if (!err)
        objects_list(&space);
    err = resume_process(err);
    shoal_root_join(root);
    if (err && err != E_TIMED_OUT)
        return err;
    unwinder_enter(&space);
    pages_left = PREVIEW_PAGES;
    for (size_t i = 0; i < sample.thread_count; i++) {
        find_frames(&sample.threads[i]);
        sample.threads[i].exceeds_copy |= err == E_TIMED_OUT;
    }
    return read_large_stacks();
}

void sample_free(void)
{
    for (size_t i = 0; i < sample.thread_count; i++) {
        free(sample.threads[i].stack);
        free(sample.threads[i].frames);
    }
    free(sample.threads);
    free(sample.strings);
}
