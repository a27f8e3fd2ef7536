/* The commands' side of the control library: its warnings, errors and exit statuses. */
#include <unistd.h>

#include "jobs.h"

void *resize(void *block, size_t bytes)
{
    block = realloc(block, bytes);
    if (!block)
        exit(fail("out of memory"));
    return block;
}

static void print_warning(void *context, const char *text)
{
    fail("%s", text);
}

struct control *control(void)
{
    static struct control c;
    if (!c.warn) {
        control_open(&c, shoal_cluster(), DEADLINE_NEVER);
        c.warn = print_warning;
    }
    c.environment = environ;
    return &c;
}

int report(err_t err)
{
    if (!err)
        return 0;
    fail("%s", control()->error);
    if (err == E_INVALID)
        return STATUS_USAGE;
    if (err == E_NOT_FOUND)
        return STATUS_NO_JOB;
    return err == E_NO_ENTRY ? STATUS_NO_PROGRAM : 1;
}
