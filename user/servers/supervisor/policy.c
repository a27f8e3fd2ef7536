#include "policy.h"

#include <abi/cluster.h>
#include <abi/encryption.h>
#include <abi/node.h>
#include <abi/roles.h>

const struct name_rule policy_name_rules[] = {
    /* Whoever can write the credentials for remote access can become an admin. */
    {NAME_SPACE_KEYS, .name = ".shoal/access/", .exempt_classes = CLUSTER_MAY_KEY},

    /* The specifications of jobs hold their environment. Accounts see jobs only through the job server. */
    {NAME_SPACE_KEYS, .name = ".shoal/jobs/i/", .exempt_classes = CLUSTER_MAY_ADMIN | CLUSTER_MAY_SERVE},
    {NAME_SPACE_KEYS, .name = ".shoal/jobs/j/", .exempt_classes = CLUSTER_MAY_ADMIN | CLUSTER_MAY_SERVE},
    {NAME_SPACE_KEYS, .name = ".shoal/jobs/k/", .exempt_classes = CLUSTER_MAY_ADMIN | CLUSTER_MAY_SERVE},
    {NAME_SPACE_KEYS, .name = ".shoal/jobs/l/", .exempt_classes = CLUSTER_MAY_ADMIN | CLUSTER_MAY_SERVE},
    {NAME_SPACE_KEYS, .name = ".shoal/jobs/", .accounts_only = true},

    {NAME_SPACE_OFFERS, .name = SERVERS_OFFER_PREFIX, .exempt_classes = CLUSTER_MAY_SERVE},
    {NAME_SPACE_OFFERS, .name = NODE_ADMINS_OFFER, .exact = true, .exempt_classes = CLUSTER_MAY_ADMIN},

    /* An account must log in, since the other endpoints for users act as the user role. */
    {NAME_SPACE_OFFERS, .name = "process", .exact = true, .accounts_only = true, .substitute = LOGIN_SERVICE},
    {NAME_SPACE_OFFERS, .name = "names", .exact = true, .accounts_only = true},
    {NAME_SPACE_OFFERS, .name = USER_SERVICE_PREFIX, .accounts_only = true},

    /* These two act on the processes and files of others. */
    {NAME_SPACE_OFFERS, .name = "process", .exact = true, .exempt_classes = CLUSTER_MAY_ADMIN,
     .substitute = USER_SERVICE_PREFIX "process"},
    {NAME_SPACE_OFFERS, .name = "names", .exact = true, .exempt_classes = CLUSTER_MAY_ADMIN,
     .substitute = USER_SERVICE_PREFIX "names"},
};
const uint32_t policy_name_rule_count = sizeof policy_name_rules / sizeof *policy_name_rules;

/* A burst of 2 s covers a login or a short command. The other two limits keep a stream of logins from starving jobs. */
const struct share_policy policy_shares = {
    .each = {.millis = 100, .window_slices = 2000},
    .urgent = {.millis = 100, .window_slices = 3000},
    .prompt = {.millis = 600, .window_slices = 500},
};
