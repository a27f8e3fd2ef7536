/* The stored settings and report of relay.h. */
#include "relay.h"
#include "access.h"
#include "credentials/enrolment.h"

#include <os/account.h>
#include <stdlib.h>
#include <string.h>

#define VERSION "1"

#define FIELDS_OF(relay)                                                                                               \
    {&(relay)->host, &(relay)->port, &(relay)->security, &(relay)->domain,                                             \
     &(relay)->from, &(relay)->user, &(relay)->password, &(relay)->authorities}

/* False: the value has another version, or too few fields. */
static bool split(const char *value, size_t bytes, const char **const *fields, size_t count)
{
    const char *end = value + bytes;
    if (!bytes || end[-1] || strcmp(value, VERSION) != 0)
        return false;
    for (size_t i = 0; i < count; i++) {
        value += strlen(value) + 1;
        if (value == end)
            return false;
        *fields[i] = value;
    }
    return true;
}

static err_t store_fields(struct control *c, const char *key, const char **const *fields, size_t count)
{
    size_t bytes = sizeof VERSION;
    for (size_t i = 0; i < count; i++)
        bytes += strlen(*fields[i]) + 1;
    char *value = malloc(bytes), *to = value;
    if (!value)
        return E_NO_MEMORY;
    to = stpcpy(to, VERSION) + 1;
    for (size_t i = 0; i < count; i++)
        to = stpcpy(to, *fields[i]) + 1;
    const err_t err = shoal_put(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), key, value, bytes, SHOAL_ANY_REVISION, NULL);
    free(value);
    return err;
}

err_t relay_load(struct control *c, struct relay *relay)
{
    const char **const fields[] = FIELDS_OF(relay);
    size_t bytes = 0;
    *relay = (struct relay){.storage = malloc(SHOAL_LARGE_VALUE_MAX)};
    err_t err = E_NO_MEMORY;
    if (relay->storage)
        err = shoal_get(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), RELAY_SETTINGS_KEY, relay->storage,
                        SHOAL_LARGE_VALUE_MAX, &bytes, NULL);
    if (!err && split(relay->storage, bytes, fields, COUNT_OF(fields)))
        return E_OK;
    relay_free(relay);
    if (!err)
        return control_fail(c, E_CORRUPT, "the relay's settings are damaged; set them again with `access mail relay`");
    if (err == E_NOT_FOUND)
        return control_fail(c, err, MAIL_NO_RELAY "; see `access mail --help`");
    return enrolment_result(c, err);
}

void relay_free(struct relay *relay)
{
    free(relay->storage);
    *relay = (struct relay){0};
}

err_t relay_store(struct control *c, const struct relay *given)
{
    struct relay relay = *given;
    const char **const fields[] = FIELDS_OF(&relay);
    err_t err = enrolment_require_finalized(c);
    if (err)
        return err;
    err = store_fields(c, RELAY_SETTINGS_KEY, fields, COUNT_OF(fields));
    if (!err)
        err = shoal_put(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), MAIL_RELAY_KEY, relay.domain, strlen(relay.domain),
                        SHOAL_ANY_REVISION, NULL);
    return enrolment_result(c, err);
}

err_t relay_remove(struct control *c)
{
    static const char *const keys[] = {MAIL_RELAY_KEY, RELAY_SETTINGS_KEY, RELAY_REPORT_KEY};
    for (size_t i = 0; i < COUNT_OF(keys); i++) {
        const err_t err = shoal_delete(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), keys[i], SHOAL_ANY_REVISION);
        if (err && err != E_NOT_FOUND)
            return enrolment_result(c, err);
    }
    return E_OK;
}

bool relay_address(const struct relay *relay, handle_t cluster, uint32_t user, const char *recipient,
                   char address[RELAY_TEXT_BYTES])
{
    char name[ACCOUNT_NAME_MAX + 1] = "root";
    if (!recipient[0] && user != OWNER_ADMIN && (!user_is_account(user) || os_account_name(cluster, user, name)))
        return false;
    const char *chosen = recipient[0] ? recipient : name;
    const bool has_domain = strchr(chosen, '@');
    const int length =
        snprintf(address, RELAY_TEXT_BYTES, "%s%s%s", chosen, has_domain ? "" : "@", has_domain ? "" : relay->domain);
    return length < (int)RELAY_TEXT_BYTES && sched_mail_address_is_valid(address, (size_t)length);
}

void relay_report_load(struct control *c, struct relay_report *report)
{
    char value[RELAY_ERROR_BYTES + 64];
    const char *sent, *failed, *error, **const fields[] = {&sent, &failed, &error};
    size_t bytes;
    *report = (struct relay_report){0};
    if (shoal_get(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), RELAY_REPORT_KEY, value, sizeof value, &bytes, NULL) ||
        !split(value, bytes, fields, COUNT_OF(fields)))
        return;
    report->sent_s = strtoull(sent, NULL, 10);
    report->error_s = strtoull(failed, NULL, 10);
    strlcpy(report->error, error, sizeof report->error);
}

void relay_report_store(struct control *c, const struct relay_report *report)
{
    char times[2][24];
    const char *sent = times[0], *failed = times[1], *error = report->error;
    const char **const fields[] = {&sent, &failed, &error};
    snprintf(times[0], sizeof times[0], "%llu", (unsigned long long)report->sent_s);
    snprintf(times[1], sizeof times[1], "%llu", (unsigned long long)report->error_s);
    (void)store_fields(c, RELAY_REPORT_KEY, fields, COUNT_OF(fields)); /* the next one replaces it anyway */
}
