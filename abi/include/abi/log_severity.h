/* The severity of a line in the kernel log. The writer of a line states it, and the line's text has no influence on it.
 *
 * The kernel ends each stored line with its severity in place of a line feed, and replaces every control character of
 * the text except the tab. OP_SYSTEM_LOG_READ_SEVERITIES returns the lines with these endings, and OP_SYSTEM_LOG_READ
 * returns them with line feeds. Both use the same positions. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* The numbers are those of RFC 5424, of syslog() and of Linux. */
enum log_severity {
    LOG_SEVERITY_CRITICAL = 2, /* the whole node stops, or has stopped */
    LOG_SEVERITY_ERROR,        /* something has failed, is damaged or is lost */
    LOG_SEVERITY_WARNING,      /* something is refused, ignored, restarted or degraded */
    LOG_SEVERITY_NOTICE,
    LOG_SEVERITY_INFO,
    LOG_SEVERITY_DEBUG
};

static inline bool log_is_severity(uint64_t number)
{
    return number >= LOG_SEVERITY_CRITICAL && number <= LOG_SEVERITY_DEBUG;
}

/* Converts a level of syslog() or of Linux, from 0 to 7. An emergency and an alert count as critical. */
static inline enum log_severity log_severity_of_level(uint32_t level)
{
    return level < LOG_SEVERITY_CRITICAL ? LOG_SEVERITY_CRITICAL : (enum log_severity)level;
}
