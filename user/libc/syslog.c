/* syslog writes to the node's log, or to standard error if the process may not write there. */
#include <abi/log_severity.h>
#include <idl/process.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/runtime.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <syslog.h>
#include <unistd.h>

#define LINE_BYTES 256

static const char *identity;
static int log_options, log_mask = LOG_UPTO(LOG_DEBUG);

void openlog(const char *name, int options, int facility)
{
    identity = name;
    log_options = options;
}

void closelog(void)
{
    openlog(NULL, 0, LOG_USER);
}

int setlogmask(int mask)
{
    int before = log_mask;
    if (mask)
        log_mask = mask;
    return before;
}

void vsyslog(int priority, const char *format, va_list arguments)
{
    char line[LINE_BYTES], pid[16] = "";
    if (!(log_mask & LOG_MASK(LOG_PRI(priority))))
        return;
    if (log_options & LOG_PID)
        snprintf(pid, sizeof pid, "[%d]", getpid());
    size_t length = (size_t)snprintf(line, sizeof line, "%.48s%s: ", identity ? identity : getprogname(), pid);
    vsnprintf(line + length, sizeof line - length, format, arguments);
    length = strlen(line);
    if (line[length - 1] == '\n')
        length--;
    const enum log_severity severity = log_severity_of_level(LOG_PRI(priority));
    err_t err =
        os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_LOG_WRITE, (uint64_t)line, length, severity, 0).err;
    if (err || log_options & LOG_PERROR)
        dprintf(STDERR_FILENO, "%.*s\n", (int)length, line);
}

void syslog(int priority, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsyslog(priority, format, arguments);
    va_end(arguments);
}

void shoal_log_unsupported(const char *text)
{
    (void)process_unsupported(os_startup_handle(STARTUP_CONTROL), DEADLINE_NEVER, text);
}
