/* The JSON body of a submission to the API: it becomes a job's specification, or is refused once, with a reason. */
#include "http/api/submit.c" // NOLINT(bugprone-suspicious-include): read_json is static

#include "fuzz.h"

static unsigned refusals;

bool refuse(struct exchange *x, int status, const char *format, ...)
{
    refusals++;
    return false;
}

bool succeeded(struct exchange *x, err_t err)
{
    return !err || refuse(x, 503, "no memory");
}

bool controlled(struct exchange *x, err_t err)
{
    return !err || refuse(x, 400, "the command");
}

err_t control_draft_command(struct control *c, struct sched_draft *d, char *const *words)
{
    return sched_draft_add(d, SCHED_ARG, words[0]) ? E_OK : E_INVALID;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    static struct exchange x;
    static struct sched_draft draft;
    x.body = memcpy(calloc(1, bytes + 1), data, bytes);
    x.body_bytes = bytes;
    refusals = 0;
    sched_draft_init(&draft);
    const bool valid = read_json(&x, &draft, true);
    MUST(refusals == !valid && (!valid || sched_draft_check(&draft) == !draft.error[0]));
    body_json_free(&x);
    free(x.body);
    return 0;
}
