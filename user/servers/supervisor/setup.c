/* What the supervisor does before it starts any other process. */
#include "policy.h"
#include "supervisor.h"

#include <base/config.h>
#include <os/log.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

void setup_kernel_policy(void)
{
    const handle_t system = os_startup_handle(STARTUP_SYSTEM);
    err_t err = os_control(system, OP_SYSTEM_NAME_RULES, (uint64_t)policy_name_rules, policy_name_rule_count, 0, 0).err;
    if (err && err != E_NOT_SUPPORTED) /* a kernel without the cluster service needs none */
        os_panic("supervisor: the kernel rejects the name rules: %s", os_error_text(err));
    err = os_control(system, OP_SYSTEM_SHARE_POLICY, (uint64_t)&policy_shares, 0, 0, 0).err;
    if (err)
        os_panic("supervisor: the kernel rejects the share policy: %s", os_error_text(err));
}

static void warn(void *context, uint32_t line, const char *text)
{
    os_log_warning("warning: configuration line %u: %s", line, text);
}

/* The kernel passes the text as the first argument, and has stopped the boot if it is invalid. */
void setup_warn_about_configuration(void)
{
    struct config config;
    struct config_error error;
    const char *program = (const char *)os_startup() + os_startup()->argv_offset, *text = program + strlen(program) + 1;
    config_parse(text, strlen(text), &config, &error);
    config_warnings(&config, warn, NULL);
    if (config_replaced_line(&config, "ssh_key")) /* appended settings replace other keys on purpose */
        os_log_warning(
            "warning: configuration line %u is ignored: only the last ssh_key line counts; list all keys there, "
            "separated by commas",
            config_replaced_line(&config, "ssh_key"));
}
