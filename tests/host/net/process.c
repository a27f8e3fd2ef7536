/* What libos and the supervisor give the server's process: its start, settings, memory and log. */
#include "machine.h"

#include <base/assert.h>
#include <os/log.h>
#include <os/serve.h>
#include <os/startup.h>
#include <os/thread.h>
#include <sanitizer/asan_interface.h>
#include <sanitizer/lsan_interface.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

/* The linker puts each __wrap_ function in the place of the __real_ one. */
err_t __real_os_serve(struct server *s);
err_t __wrap_os_serve(struct server *s);
void *__real_heap_allocate(size_t bytes);
void *__wrap_heap_allocate(size_t bytes);
void *__wrap_heap_allocate_zeroed(size_t count, size_t bytes);
void __real_heap_free(void *block);
void __wrap_heap_free(void *block);

static struct {
    struct startup startup;
    char settings[512];
} start = {.startup.envv_offset = sizeof(struct startup)};
static jmp_buf started;
static struct server *server;
static void (*servers_after)(struct server *s);
static char log_text[4096];
static uint32_t heap_blocks;

/* ---- the loop ---- */

/* The server's `after` may use the IPC buffer. Here it always does, so no answer can depend on luck. */
static void after(struct server *s)
{
    servers_after(s);
    memset(os_ipc_buffer()->bytes, 0xee, IPC_BYTES_MAX);
}

err_t __wrap_os_serve(struct server *s)
{
    server = s;
    servers_after = s->after;
    s->after = after;
    longjmp(started, 1);
}

void process_start(const char *const *settings)
{
    for (char *at = start.settings; *settings; settings++, start.startup.envc++)
        at = stpcpy(at, *settings) + 1;
    if (!setjmp(started))
        os_main(&start.startup);
}

void process_serve(void)
{
    ASSERT(__real_os_serve(server) == E_AGAIN);
}

const struct startup *os_startup(void)
{
    return &start.startup;
}

handle_t os_startup_handle(enum startup_handle slot)
{
    return HANDLE_NONE;
}

uint32_t os_level(void)
{
    return FILE_LEVEL + 1;
}

err_t os_publish(const char *name, handle_t endpoint)
{
    return E_OK;
}

err_t os_publish_for_users(const char *name, handle_t endpoint)
{
    return E_OK;
}

uint64_t os_deadline_ms(uint64_t ms)
{
    return os_clock(CLOCK_ID_MONOTONIC_NS) + ms * 1000000;
}

/* ---- memory ---- */

err_t os_memory_create(uint64_t bytes, uint32_t flags, struct os_memory *memory_out)
{
    os_create(HANDLE_NONE, OBJECT_MEMORY, bytes, 0, 0, &memory_out->handle);
    memory_out->at = machine_memory_at(memory_out->handle);
    memory_out->bytes = bytes;
    return E_OK;
}

void os_memory_destroy(struct os_memory *memory)
{
    os_handle_close(memory->handle);
}

err_t os_pages(uint64_t bytes, void **at_out)
{
    *at_out = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return *at_out == MAP_FAILED ? E_NO_MEMORY : E_OK;
}

err_t os_pages_commit(void *at, uint64_t bytes)
{
    return E_OK;
}

err_t os_vm_unmap(handle_t process, uint64_t address, uint64_t bytes)
{
    ASSERT(munmap((void *)address, bytes) == 0);
    return E_OK;
}

/* ASan cannot see into slabs. The server's heap still decides whether there is space, but the bytes come from malloc,
 * after a hidden pointer to the slab's block. */
void *__wrap_heap_allocate(size_t bytes)
{
    void *in_slab = __real_heap_allocate(bytes), **block = in_slab ? malloc(sizeof in_slab + bytes) : NULL;
    if (!block)
        return NULL;
    heap_blocks++;
    *block = in_slab;
    ASAN_POISON_MEMORY_REGION(block, sizeof in_slab);
    return block + 1;
}

void *__wrap_heap_allocate_zeroed(size_t count, size_t bytes)
{
    void *block = __wrap_heap_allocate(count * bytes);
    return block ? memset(block, 0, count * bytes) : NULL;
}

void __wrap_heap_free(void *data)
{
    if (!data)
        return;
    void **block = (void **)data - 1;
    ASAN_UNPOISON_MEMORY_REGION(block, sizeof *block);
    __real_heap_free(*block);
    free(block);
    heap_blocks--;
}

/* lwIP links the fragments of a packet through pointers in their unaligned headers. */
const char *__lsan_default_options(void)
{
    return "use_unaligned=1";
}

uint32_t process_heap_blocks(void)
{
    return heap_blocks;
}

/* ---- the log: its first lines are kept ---- */

void os_log(const char *format, ...)
{
    const size_t used = strlen(log_text);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(log_text + used, sizeof log_text - used, format, arguments);
    va_end(arguments);
}

bool process_has_logged(const char *text)
{
    return strstr(log_text, text);
}

void os_progress(const char *text) {}

void os_panic(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    abort();
}

const char *os_error_text(unsigned err)
{
    return "an error";
}
