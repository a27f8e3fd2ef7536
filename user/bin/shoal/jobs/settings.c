/* Reads and stores the settings for all jobs. */
#include "settings.h"

#define CALL_MS 10000u

bool setting_read_local(const char *key, char value[SETTING_BYTES])
{
    uint32_t bytes;
    if (cluster_get_local(shoal_cluster(), os_deadline_ms(CALL_MS), key, NULL, value, SETTING_BYTES - 1, &bytes))
        return false;
    value[bytes] = 0;
    return true;
}

static err_t store(const char *key, const char *value)
{
    const uint64_t deadline = os_deadline_ms(CALL_MS);
    if (strcmp(value, "no") != 0)
        return cluster_put(shoal_cluster(), deadline, UINT64_MAX, key, value, (uint32_t)strlen(value), NULL);
    const err_t err = cluster_del(shoal_cluster(), deadline, UINT64_MAX, key, NULL);
    return err == E_NOT_FOUND ? E_OK : err;
}

int setting_exchange(const char *key, const char *wanted, char value[SETTING_BYTES])
{
    uint32_t bytes = 0;
    if (wanted && strlen(wanted) >= SETTING_BYTES)
        return fail("the value has more than %u characters", SETTING_BYTES - 1), STATUS_USAGE;
    err_t err = E_OK;
    if (wanted)
        err = store(key, wanted);
    if (err == E_NO_RIGHT)
        return fail("this needs the admin role");
    if (!err)
        err = cluster_get(shoal_cluster(), os_deadline_ms(CALL_MS), key, NULL, value, SETTING_BYTES - 1, &bytes);
    if (err && err != E_NOT_FOUND)
        return fail("%s", words_for(err));
    if (err)
        strlcpy(value, "no", SETTING_BYTES);
    else
        value[bytes] = 0;
    return 0;
}
