#pragma once

/* RFC 5424's numbers. */
enum severity { SEVERITY_CRITICAL = 2, SEVERITY_ERROR, SEVERITY_WARNING, SEVERITY_NOTICE, SEVERITY_INFO };

enum severity severity_of_line(const char *text);

/* `text` begins with "kind=KIND ". */
enum severity severity_of_event(const char *text);
