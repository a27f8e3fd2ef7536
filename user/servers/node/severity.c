/* The severity of each kind of event. */
#include "severity.h"

#include <string.h>

enum log_severity severity_of_event(const char *kind)
{
    static const struct {
        const char *kind;
        enum log_severity severity;
    } rows[] = {{"crash", LOG_SEVERITY_ERROR},      {"loss", LOG_SEVERITY_WARNING},
                {"disk", LOG_SEVERITY_WARNING},     {"share", LOG_SEVERITY_WARNING},
                {"snapshot", LOG_SEVERITY_WARNING}, {"checkpoint", LOG_SEVERITY_WARNING},
                {"tasks", LOG_SEVERITY_WARNING},    {"bond", LOG_SEVERITY_WARNING}};
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        if (strcmp(kind, rows[i].kind) == 0)
            return rows[i].severity;
    return LOG_SEVERITY_NOTICE;
}
