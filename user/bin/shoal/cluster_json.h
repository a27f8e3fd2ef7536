/* The cluster's state as JSON, and the meaning of its reason codes. */
#pragma once

#include <abi/cluster.h>
#include <cli/json.h>

/* A character array of a row; it need not be terminated. */
#define JSON_FIELD(j, key, field) json_text(j, key, field, strnlen(field, sizeof(field)))
#define WORD_OF(words, index)     ((index) < sizeof(words) / sizeof((words)[0]) ? (words)[index] : "unknown")

struct reason {
    const char *code, *advice;
};
struct reason reason_of(const struct cluster_status *s);

void cluster_status_json(struct json *j, const char *key, const struct cluster_status *s);
/* Writes members into an open object. Load figures are left out until the node has reported them. */
void cluster_node_json(struct json *j, const struct cluster_node *n);
