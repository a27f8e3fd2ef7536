/* The parts of libos that need a loader, an address space or the supervisor. */
#include <os/log.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/startup.h>
#include <stdarg.h>
#include <test/check.h>
#include <test/fake_kernel.h>

static struct {
    struct startup startup;
    char environment[512];
} start = {.startup.envv_offset = sizeof(struct startup)};
static char log_text[65536], *log_end = log_text;

void startup_set_environment(const char *const *variables)
{
    for (char *at = start.environment; *variables; variables++, start.startup.envc++)
        at = stpcpy(at, *variables) + 1;
}

const struct startup *os_startup(void)
{
    return &start.startup;
}

uint32_t os_level(void)
{
    return the_kernel.level;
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
    return ms > (UINT64_MAX - the_kernel.now_ns) / MS_NS ? DEADLINE_NEVER : the_kernel.now_ns + ms * MS_NS;
}

err_t os_memory_create(uint64_t bytes, uint32_t flags, struct os_memory *memory_out)
{
    handle_t h;
    err_t err = E_RANGE;
    if (bytes)
        err = os_create(os_budget(), OBJECT_MEMORY, bytes, flags, 0, &h);
    if (!err)
        *memory_out = (struct os_memory){.handle = h, .at = memory_at(h), .bytes = memory_bytes(h)};
    return err;
}

void os_memory_destroy(struct os_memory *memory)
{
    os_handle_close(memory->handle);
    *memory = (struct os_memory){0};
}

static void log_arguments(const char *format, va_list arguments)
{
    vsnprintf(log_end, (size_t)(log_text + sizeof log_text - log_end), format, arguments);
    if (the_kernel.prints_log)
        printf("    %s\n", log_end);
    log_end += strlen(log_end);
}

void os_log(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    log_arguments(format, arguments);
    va_end(arguments);
}

void os_log_at(enum log_severity severity, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    log_arguments(format, arguments);
    va_end(arguments);
}

void os_log_event(enum log_event event, enum log_severity severity, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    log_arguments(format, arguments);
    va_end(arguments);
}

bool has_logged(const char *text)
{
    return strstr(log_text, text);
}

const char *os_error_text(unsigned err)
{
    static const char *const texts[E_COUNT] = {
#define ERROR(name, number, text) [number] = (text),
#include <../errno.def>
    };
    return err < E_COUNT ? texts[err] : "unknown error";
}
