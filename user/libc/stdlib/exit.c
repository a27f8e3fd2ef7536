/* exit: handlers, destructors, streams. The list of handlers is musl's. */
#include <stdlib.h>
#include <unistd.h>

#include "files/files.h"

int __cxa_atexit(void (*handler)(void *), void *argument, void *library);
void __funcs_on_exit(void);
void __libc_fini_array(void);

struct status_handler {
    void (*call)(int, void *);
    void *argument;
};

static int exit_status;

static void call_with_status(void *entry)
{
    const struct status_handler *handler = entry;
    handler->call(exit_status, handler->argument);
}

__attribute__((weak)) int on_exit(void (*call)(int, void *), void *argument)
{
    struct status_handler *handler = libc_malloc(sizeof *handler);
    if (!handler)
        return -1;
    *handler = (struct status_handler){call, argument};
    if (__cxa_atexit(call_with_status, handler, NULL) == 0)
        return 0;
    libc_free(handler);
    return -1;
}

void exit(int status)
{
    static bool destructors_ran;
    exit_status = status;
    __funcs_on_exit();
    if (!__atomic_exchange_n(&destructors_ran, true, __ATOMIC_RELAXED))
        __libc_fini_array();
    write_errors_exiting();
    streams_exiting();
    _exit(status);
}
