/* What OS_ASSERT calls, for tests: it prints the reason and ends the program. */
#include <os/log.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

void os_panic(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    abort();
}
