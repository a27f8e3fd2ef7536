/* libc's strptime: any format, a newline, and any text. What it accepts is a possible time of day. */
#define strptime   shoal_strptime
#define strptime_l shoal_strptime_l
#include "time/strptime.c" // NOLINT(bugprone-suspicious-include): the host's C library has the same names

#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    const char *input = bytes ? (const char *)data : "", *newline = memchr(input, '\n', bytes);
    if (!newline)
        return 0;
    char *format = strndup(input, (size_t)(newline - input));
    char *text = strndup(newline + 1, bytes - (size_t)(newline + 1 - input));
    struct tm t = {0};
    const char *end = strptime(text, format, &t);
    MUST(!end || (end >= text && end <= text + strlen(text)));
    MUST(!end || ((unsigned)t.tm_min < 60 && (unsigned)t.tm_sec < 62 && (unsigned)t.tm_wday < 7));
    free(format);
    free(text);
    return 0;
}
