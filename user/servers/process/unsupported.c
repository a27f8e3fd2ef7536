/* Logs what Linux programs asked for in vain. Each text is logged once, and a bounded number of them, so that no
 * program can flood the log. */
#include "monitoring/inspect.h"

#include <os/log.h>
#include <string.h>

#define TEXTS_MAX 128u

err_t log_unsupported(struct request *r, const struct process_unsupported_in *in, struct process_unsupported_out *out)
{
    static char logged[TEXTS_MAX][PROCESS_UNSUPPORTED_TEXT_MAX + 1];
    static uint32_t count;
    for (const char *c = in->text; *c; c++)
        if (*c < ' ' || *c > '~')
            return E_INVALID;
    for (uint32_t i = 0; i < count; i++)
        if (strcmp(logged[i], in->text) == 0)
            return E_OK;
    if (count == TEXTS_MAX)
        return E_FULL;
    strcpy(logged[count++], in->text);
    os_log_warning("not supported for Linux programs: %s", in->text);
    return E_OK;
}
