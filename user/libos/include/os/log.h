/* Lines for people before, beside and after stdio: to the kernel's log where the process may write it, else to standard
 * error. Never fails, allocates nothing; usable in any thread. */
#pragma once

#include <abi/log_event.h>
#include <abi/log_severity.h>

/* The line is informational. */
void os_log(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* A syslog server receives the line with this severity. */
void os_log_at(enum log_severity severity, const char *format, ...) __attribute__((format(printf, 2, 3)));
#define os_log_warning(...) os_log_at(LOG_SEVERITY_WARNING, __VA_ARGS__)
#define os_log_error(...)   os_log_at(LOG_SEVERITY_ERROR, __VA_ARGS__)

/* The node server also acts on the line, if it reaches the kernel's log. */
void os_log_event(enum log_event event, enum log_severity severity, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Says why and where (addresses for the symbol table), then ends the process. For our own bugs only. */
_Noreturn void os_panic(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* The SDK has released this macro. Shoal's own code uses ASSERT of <base/assert.h>. */
#define OS_ASSERT(condition)                                                                                           \
    do {                                                                                                               \
        if (!(condition))                                                                                              \
            os_panic("assertion failed: %s (%s:%d)", #condition, __FILE_NAME__, __LINE__);                             \
    } while (0)

/* Text of an err_t, from abi/errno.def. */
const char *os_error_text(unsigned err);
