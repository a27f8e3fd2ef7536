/* What the disks report about their own health. */
#pragma once

#include <abi/hardware.h>
#include <control/nodes.h>

const char *control_disk_health_text(const struct disk_health *health); /* "ok", "warning" or "unknown" */
/* Adds the verdict and the figures to an open object. */
void control_disk_health_json(struct json *j, const struct disk_health *health);
/* Adds an object to an open array for each disk of a node, as last read. Node 0 is this one. */
err_t control_node_disks_write(struct control *c, struct json *j, uint32_t node);
/* An array with the disks of the nodes that answer. It needs no quorum. `only` is NULL for all. */
err_t control_disks_write(struct control *c, struct json *j, const struct node_set *only);
