/* job confine: the setting that keeps accounts' `on` and `run` within their jobs. The process servers enforce it. */
#include <abi/confinement.h>
#include <os/account.h>

#include "settings.h"

bool caller_is_confined(void)
{
    char value[SETTING_BYTES];
    return os_account() && setting_read_local(CONFINEMENT_KEY, value);
}

int job_confine(const struct job_flags *flags, char **words)
{
    char value[SETTING_BYTES];
    if (words[0] && strcmp(words[0], "yes") != 0 && strcmp(words[0], "no") != 0)
        return usage_of("job confine [--json] [yes|no]");
    const int status = setting_exchange(CONFINEMENT_KEY, words[0], value);
    if (status)
        return status;
    if (flags->json)
        printf("{\"confined\":%s}\n", strcmp(value, "no") == 0 ? "false" : "true");
    else
        puts(value);
    return 0;
}
