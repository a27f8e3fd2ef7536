#include <idl/cluster.h>
#include <jobs/registration.h>
#include <stdio.h>

static_assert(sizeof(struct registration) <= CLUSTER_ELECTED_VALUE_MAX, "it is the value of an election");

err_t registration_read(handle_t cluster, uint64_t deadline, uint32_t node, uint64_t *fence_out,
                        struct registration *out)
{
    union {
        struct registration registration;
        uint8_t bytes[CLUSTER_ELECTED_VALUE_MAX];
    } value = {0};
    char name[SCHED_KEY_MAX];
    uint64_t holder, revision;
    uint32_t bytes;
    *fence_out = 0;
    snprintf(name, sizeof name, REGISTRATION_FORMAT, node);
    const err_t err =
        cluster_elected(cluster, deadline, name, fence_out, &holder, &revision, &value, sizeof value, &bytes);
    *out = value.registration;
    out->obstacle[OBSTACLE_BYTES - 1] = 0;
    return err == E_NOT_FOUND ? E_OK : err;
}
