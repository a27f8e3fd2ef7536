/* job confine: the setting that keeps accounts' `on` and `run` within their jobs. The process servers enforce it. */
#include <abi/confinement.h>
#include <os/account.h>

#include "jobs.h"

#define CALL_MS 10000u

bool caller_is_confined(void)
{
    uint32_t bytes;
    char value[8];
    return os_account() && cluster_get_local(shoal_cluster(), os_deadline_ms(CALL_MS), CONFINEMENT_KEY, NULL, value,
                                             sizeof value, &bytes) == E_OK;
}

static err_t store(bool is_on)
{
    const uint64_t deadline = os_deadline_ms(CALL_MS);
    if (is_on)
        return cluster_put(shoal_cluster(), deadline, UINT64_MAX, CONFINEMENT_KEY, "yes", strlen("yes"), NULL);
    const err_t err = cluster_del(shoal_cluster(), deadline, UINT64_MAX, CONFINEMENT_KEY, NULL);
    return err == E_NOT_FOUND ? E_OK : err;
}

int job_confine(const struct job_flags *flags, char **words)
{
    uint32_t bytes;
    char value[8];
    if (words[0] && strcmp(words[0], "yes") != 0 && strcmp(words[0], "no") != 0)
        return usage_of("job confine [--json] [yes|no]");
    err_t err = words[0] ? store(words[0][0] == 'y') : E_OK;
    if (err == E_NO_RIGHT)
        return fail("this needs the admin role");
    if (!err)
        err = cluster_get(shoal_cluster(), os_deadline_ms(CALL_MS), CONFINEMENT_KEY, NULL, value, sizeof value, &bytes);
    if (err && err != E_NOT_FOUND)
        return fail("%s", words_for(err));
    if (flags->json)
        printf("{\"confined\":%s}\n", err ? "false" : "true");
    else
        puts(err ? "no" : "yes");
    return 0;
}
