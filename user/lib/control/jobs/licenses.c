/* Licenses: counted resources of the whole cluster. */
#include <control/plans.h>

#include "../private.h"

err_t control_licenses(struct control *c, struct job_license_row rows[JOB_LICENSES_MAX], uint32_t *count)
{
    uint32_t bytes = 0;
    const err_t err = SCHEDULER_CALL(c, licenses, rows, JOB_LICENSES_MAX * sizeof *rows, &bytes);
    *count = err ? 0 : bytes / (uint32_t)sizeof *rows;
    return policy_list_result(err);
}

static err_t store_license(struct control *c, const char *name, uint32_t count, bool removes)
{
    char refusal[JOB_TEXT_MAX + 1] = "", sent[JOB_LICENSE_NAME_MAX + 2]; /* enough to be refused as too long */
    snprintf(sent, sizeof sent, "%s", name);
    c->intent = JOB_INTENT_CHANGE;
    return policy_change_result(c, SCHEDULER_CALL(c, set_license, sent, count, removes, refusal), sent, refusal);
}

err_t control_license_set(struct control *c, const char *name, const struct control_setting *settings)
{
    if (!settings[0].key || strcmp(settings[0].key, "count") != 0 || settings[1].key)
        return control_fail(c, E_INVALID, "a license takes exactly one setting, count");
    const uint64_t count = sched_job_id(settings->value);
    if (count > JOB_LICENSE_COUNT_MAX || (!count && strcmp(settings->value, "0") != 0))
        return control_fail(c, E_INVALID, "invalid count '%.70s': expected a number from 0 to %u", settings->value,
                            JOB_LICENSE_COUNT_MAX);
    return store_license(c, name, (uint32_t)count, false);
}

err_t control_license_remove(struct control *c, const char *name)
{
    struct job_license_row rows[JOB_LICENSES_MAX];
    uint32_t count;
    const err_t err = control_licenses(c, rows, &count);
    for (uint32_t i = 0; i < count; i++)
        if (strcmp(rows[i].name, name) == 0)
            return store_license(c, name, 0, true);
    if (err)
        return err;
    return control_fail(c, E_NOT_FOUND, "%.70s: no such license; `job licenses` lists them", name);
}

err_t control_licenses_write(struct control *c, struct json *j)
{
    struct job_license_row rows[JOB_LICENSES_MAX];
    uint32_t count;
    const err_t err = control_licenses(c, rows, &count);
    if (err)
        return err;
    json_array(j, NULL);
    for (const struct job_license_row *row = rows; row < rows + count; row++) {
        json_object(j, NULL);
        json_string(j, "name", row->name);
        json_uint(j, "count", row->count);
        json_uint(j, "used", row->used);
        json_uint(j, "waiting", row->waiting);
        json_end(j);
    }
    json_end(j);
    return E_OK;
}
