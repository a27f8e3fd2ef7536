/* Whether mail about jobs can be sent. */
#include <control/mail.h>
#include <idl/cluster.h>
#include <os/service.h>

#define READ_MS 2000u

bool control_has_mail_relay(handle_t cluster)
{
    char value[MAIL_USERS_BYTES];
    uint32_t bytes;
    return cluster_get_local(cluster, os_deadline_ms(READ_MS), MAIL_RELAY_KEY, NULL, value, sizeof value, &bytes) !=
           E_NOT_FOUND;
}
