/* The cluster's status, its nodes and their versions. */
#pragma once

#include <abi/version.h>
#include <control/nodes.h>

struct control_reason {
    const char *code, *advice;
};
struct control_reason control_reason_of(const struct cluster_status *s);
/* s->waiting as a clause. */
const char *control_waiting_text(const struct cluster_status *s, char text[CONTROL_TEXT_BYTES]);
void control_status_json(struct json *j, const char *key, const struct cluster_status *s);

#define CONTROL_VERSION_BYTES 32u

/* Zeroed, it is empty. */
struct control_versions {
    uint32_t level, count;        /* the cluster's committed format level; rows */
    struct cluster_version *rows; /* by rising number. The owner frees them */
};

/* The cluster's committed format level. */
err_t control_level_read(handle_t cluster, uint32_t *level_out);
/* For a command that stores something in keys alone. E_NOT_FINALIZED: the cluster is below LEVEL_PREVIOUS_RELEASE. */
err_t control_require_finalized(struct control *c);
/* Replaces the rows. There are none after an error. */
err_t control_versions_read(handle_t cluster, struct control_versions *out);
/* NULL: none. */
const struct cluster_version *control_versions_find(const struct control_versions *v, uint32_t node);
/* "0.2+1a2b3c4d"; "-" for NULL or an unreachable node. */
const char *control_version_text(const struct cluster_version *row, char text[CONTROL_VERSION_BYTES]);
void control_versions_json(struct json *j, const struct control_versions *v);
/* Raises the cluster's format level to that of this node's image, and replaces the rows of `versions_out`. */
err_t control_upgrade_finalize(struct control *c, struct control_versions *versions_out);

/* Writes members into an open object. */
void control_node_json(struct json *j, const struct cluster_node *n);
/* Writes the array of the nodes as this node sees them. Needs no quorum. `only` is NULL for all. */
err_t control_nodes_write(struct control *c, struct json *j, const struct node_set *only);

/* By name or number. */
err_t control_node_find(struct control *c, const char *word, uint32_t *node_out);
/* Changes what a node is in the cluster, whatever that does to /data. `message_out` says what was done. */
err_t control_node_change_unchecked(struct control *c, uint32_t node, enum cluster_members action,
                                    char message_out[CONTROL_TEXT_BYTES]);
/* The same, after control_storage_release for a drain or a removal. */
err_t control_node_change(struct control *c, const char *word, enum cluster_members action,
                          char message_out[CONTROL_TEXT_BYTES]);
