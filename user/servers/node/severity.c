/* The kernel log has no levels, so a line's severity follows from its wording. */
#include "severity.h"

#include <ctype.h>
#include <stdbool.h>
#include <string.h>

#define PHRASES(...) ((const char *const[]){__VA_ARGS__, NULL})

/* A phrase matches at the start of a word. */
static bool mentions(const char *text, const char *const *phrases)
{
    for (; *phrases; phrases++)
        for (const char *at = text; (at = strstr(at, *phrases)) != NULL; at++)
            if (at == text || !isalnum((unsigned char)at[-1]))
                return true;
    return false;
}

static bool begins(const char *text, const char *const *phrases)
{
    while (*phrases && strncmp(text, *phrases, strlen(*phrases)) != 0)
        phrases++;
    return *phrases;
}

enum severity severity_of_line(const char *text)
{
    if (begins(text, PHRASES("*** ", "| *** ", "the last run of this node ended in a panic",
                             "cluster: this machine restarts", "watchdog0: the previous boot ended")))
        return SEVERITY_CRITICAL;
    if (begins(text, PHRASES("warning: ", "ssh: refused", "ssh: key exchange", "https: refused")))
        return SEVERITY_WARNING;
    if (mentions(text, PHRASES("cannot", "could not", "fail", "error", "fault", "corrupt", "damaged", "lost",
                               "out of memory", "no entropy", "no source of entropy", "no cluster traffic",
                               "machine check", "resetting the device", "rejected", "blocked a DMA")))
        return SEVERITY_ERROR;
    if (mentions(text, PHRASES("ignor", "refus", "invalid", "malformed", "unsupported", "not supported", "not started",
                               "not used", "did not", "is full", "too many", "instead of", "left out", "no NTP server",
                               "starting it again", "driver ended")))
        return SEVERITY_WARNING;
    return SEVERITY_INFO;
}

enum severity severity_of_event(const char *text)
{
    if (begins(text, PHRASES("kind=crash ")))
        return SEVERITY_ERROR;
    return begins(text, PHRASES("kind=loss ", "kind=disk ", "kind=snapshot ", "kind=checkpoint ")) ? SEVERITY_WARNING
                                                                                                   : SEVERITY_NOTICE;
}
