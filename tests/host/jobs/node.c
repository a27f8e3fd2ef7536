/* The node server, which takes the scheduler's events. */
#include "machine.h"

#include <idl/node.h>

struct events events;

err_t cluster_node_service(handle_t service, uint64_t deadline, uint32_t node, const char *name, handle_t *endpoint_out)
{
    *endpoint_out = handle_new(OBJECT_ENDPOINT, NULL, NULL);
    return E_OK;
}

err_t node_report(handle_t service, uint64_t deadline, uint32_t node, const char *kind, const char *text)
{
    events.count++;
    snprintf(events.last, sizeof events.last, "%s", text);
    return E_OK;
}
