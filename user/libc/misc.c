/* What a program may ask about system and user, and small POSIX functions that newlib leaves out. */
#include <abi/ids.h>
#include <abi/version.h>
#include <err.h>
#include <errno.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "libc.h"

int uname(struct utsname *name)
{
    *name =
        (struct utsname){.sysname = "Shoal", .release = SHOAL_RELEASE_TEXT, .version = "Shoal", .machine = "x86_64"};
    return gethostname(name->nodename, sizeof name->nodename);
}

int getpagesize(void)
{
    return (int)PAGE_BYTES;
}

static void say(const char *format, va_list arguments, const char *reason)
{
    char text[2 * PATH_MAX_BYTES] = "";
    if (format)
        vsnprintf(text, sizeof text, format, arguments);
    fprintf(stderr, "%s: %s%s%s\n", getprogname(), text, format && reason ? ": " : "", reason ? reason : "");
}

void vwarn(const char *format, va_list arguments)
{
    say(format, arguments, strerror(errno));
}

void vwarnx(const char *format, va_list arguments)
{
    say(format, arguments, NULL);
}

_Noreturn void verr(int status, const char *format, va_list arguments)
{
    vwarn(format, arguments);
    exit(status);
}

_Noreturn void verrx(int status, const char *format, va_list arguments)
{
    vwarnx(format, arguments);
    exit(status);
}

void warn(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    say(format, arguments, strerror(errno));
    va_end(arguments);
}

void warnx(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    say(format, arguments, NULL);
    va_end(arguments);
}

_Noreturn void err(int status, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    say(format, arguments, strerror(errno));
    va_end(arguments);
    exit(status);
}

_Noreturn void errx(int status, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    say(format, arguments, NULL);
    va_end(arguments);
    exit(status);
}

const char *getprogname(void)
{
    const struct startup *startup = os_startup();
    const char *name = startup->argc ? (const char *)startup + startup->argv_offset : "?";
    const char *slash = strrchr(name, '/');
    return slash ? slash + 1 : name;
}
