/* Accounts. */
#include <abi/cluster.h>
#include <abi/info.h>
#include <base/format.h>
#include <idl/cluster.h>
#include <idl/process.h>
#include <os/account.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>

#define READ_MS 2000u

uint32_t os_account(void)
{
    struct handle_info info = {0};
    (void)os_handle_info(os_startup_handle(STARTUP_CONTROL), &info);
    return user_is_account(badge_user(info.badge)) ? badge_user(info.badge) : 0;
}

static err_t read_text(handle_t cluster, const char *key, char text[ACCOUNT_NAME_MAX + 1])
{
    uint32_t bytes = 0;
    err_t err = cluster_get_local(cluster, os_deadline_ms(READ_MS), key, NULL, text, ACCOUNT_NAME_MAX, &bytes);
    text[err ? 0 : bytes] = 0;
    return err;
}

err_t os_account_name(handle_t cluster, uint32_t user, char name_out[ACCOUNT_NAME_MAX + 1])
{
    char key[sizeof ACCOUNT_NAME_KEYS + 10];
    base_format(key, sizeof key, ACCOUNT_NAME_KEYS "%u", user);
    if (!user_is_account(user))
        return E_NOT_FOUND;
    return read_text(cluster, key, name_out);
}

err_t os_account_id(handle_t cluster, const char *name, uint32_t *user_out)
{
    char key[sizeof ACCOUNT_ID_KEYS + ACCOUNT_NAME_MAX + 1], digits[ACCOUNT_NAME_MAX + 1];
    base_format(key, sizeof key, ACCOUNT_ID_KEYS "%s", name);
    err_t err = read_text(cluster, key, digits);
    *user_out = 0;
    for (const char *digit = digits; *digit; digit++)
        *user_out = *user_out * 10 + (uint32_t)(*digit - '0');
    if (err)
        return err;
    return user_is_account(*user_out) ? E_OK : E_NOT_FOUND;
}

bool os_account_is_removed(handle_t cluster, uint32_t user)
{
    char key[ACCOUNT_REMOVED_KEY_BYTES], text[ACCOUNT_NAME_MAX + 1];
    return user_is_account(user) && read_text(cluster, os_account_removed_key(user, key), text) == E_OK;
}

bool os_account_is_stopped(handle_t cluster, uint32_t user)
{
    char key[ACCOUNT_REMOVED_KEY_BYTES], text[ACCOUNT_NAME_MAX + 1];
    return user_is_account(user) && read_text(cluster, os_account_removed_key(user, key), text) == E_OK && text[0];
}

err_t os_login(handle_t cluster, uint64_t deadline, handle_t *service)
{
    char prefix[CLUSTER_PREFIX_MAX + 1];
    handle_t before = *service;
    uint32_t classes = 0;
    err_t err = cluster_permissions(cluster, deadline, &classes, prefix);
    if (!err && !cluster_account(classes))
        return E_OK;
    *service = HANDLE_NONE;
    if (!err)
        err = process_login(before, deadline, cluster, service);
    os_handle_close(before);
    return err;
}

err_t os_node_processes(handle_t cluster, uint64_t deadline, uint32_t node, handle_t *service_out)
{
    err_t err = cluster_node_service(cluster, deadline, node, "process", service_out);
    if (err || !os_account())
        return err;
    return os_login(cluster, deadline, service_out);
}
