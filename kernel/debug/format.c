/* Text for the log: lib/base's formatter under the kernel's name. */
#include <base/format.h>
#include <kernel/debug.h>

size_t kformat(char *buffer, size_t length, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    size_t n = (size_t)base_vformat(buffer, length, format, args);
    va_end(args);
    return n;
}
