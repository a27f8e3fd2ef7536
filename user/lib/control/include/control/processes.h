/* The processes and the kernel logs of all nodes. Those of this node are reached with the role of the process. */
#pragma once

#include <abi/process.h>
#include <control/control.h>

/* "2.17", or a pid. */
bool control_process_id_read(const char *text, uint64_t *id_out);
/* A name with or without SIG, or a number. */
bool control_signal_read(const char *text, uint32_t *signal_out);
const char *control_process_state_text(const struct process_row *row, char text[CONTROL_TEXT_BYTES]);

/* A node's process service, which the caller closes. This node's needs no cluster. Does not set c->error. */
err_t control_process_service(struct control *c, uint32_t node, handle_t *service_out);
/* Words for an error of a call to a node. They tell an unknown node from one that is down. */
const char *control_node_error_text(struct control *c, uint32_t node, err_t err, char text[CONTROL_TEXT_BYTES]);

struct control_process_query {
    bool servers; /* too */
    void (*visit)(const struct process_row *row, void *context);
    /* For a node that does not answer. `member` is NULL without a cluster. */
    void (*silent)(uint32_t node, const struct cluster_node *member, void *context);
    void *context;
};

err_t control_processes_of(struct control *c, handle_t service, const struct control_process_query *query);
/* Fails only without memory, or if this node is no member and does not answer. */
err_t control_processes_each(struct control *c, const struct control_process_query *query);
/* Warns of each node that does not answer. */
err_t control_processes_write(struct control *c, struct json *j, bool servers);

err_t control_process_signal(struct control *c, uint64_t id, uint32_t signal);

/* Writes a node's kernel log; NULL: this node's. `filter` is NULL, a text, or a process id, which also selects its
 * node. */
err_t control_kernel_log(struct control *c, const char *node, const char *filter, FILE *out);
/* The same for the lines that were stored when the node was last lost or rebooted. */
err_t control_last_log(struct control *c, const char *node, const char *filter, FILE *out);
