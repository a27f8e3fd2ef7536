/* Node labels, and constraints on them. The label `node` is implicit and matches a node's name or number, or
 * ranges of numbers. */
#include <base/format.h>
#include <sched/node_ranges.h>
#include <sched/place.h>
#include <string.h>

static const char *find_pair(const char *labels, const char *key, uint32_t key_bytes)
{
    for (const char *end = strchr(labels, ' '); end; end = strchr(labels, ' ')) {
        if (strncmp(labels, key, key_bytes) == 0 && labels[key_bytes] == '=')
            return labels;
        labels = end + 1;
    }
    return NULL;
}

static bool is_node_key(const char *key, uint32_t key_bytes)
{
    return key_bytes == 4 && strncmp(key, "node", 4) == 0;
}

static bool has_value(const struct job_node_row *node, const char *key, uint32_t key_bytes, const char *value)
{
    if (is_node_key(key, key_bytes) && value[0] == SCHED_NODE_RANGES_MARK[0])
        return sched_node_ranges_have(value + 1, node->node);
    if (is_node_key(key, key_bytes))
        return strcmp(node->name, value) == 0 || sched_job_id(value) == node->node;
    const char *pair = find_pair(node->labels, key, key_bytes);
    size_t bytes = strlen(value);
    return pair && strncmp(pair + key_bytes + 1, value, bytes) == 0 && pair[key_bytes + 1 + bytes] == ' ';
}

bool sched_labels_match(const struct job_node_row *node, const char *constraint)
{
    uint32_t key_bytes = sched_name_span(constraint);
    const char *equals = strchr(constraint, '=');
    if (!equals)
        return find_pair(node->labels, constraint, key_bytes);
    return has_value(node, constraint, key_bytes, equals + 1) != (constraint[key_bytes] == '!');
}

const char *sched_labels_change(char labels[JOB_LABELS_MAX + 1], const char *change)
{
    char result[JOB_LABELS_MAX + 1];
    uint32_t key_bytes = sched_name_span(change);
    const char *rest = change + key_bytes;
    bool removes = !*rest && key_bytes > 1 && rest[-1] == '-';
    if (!removes && (!key_bytes || *rest != '=' || !rest[1] || rest[1 + sched_name_span(rest + 1)]))
        return "expected KEY=VALUE or KEY-, made of letters, digits, '.', '_' and '-'";
    const uint32_t name_bytes = removes ? key_bytes - 1 : key_bytes; /* without the minus */
    if (is_node_key(change, name_bytes))
        return "the label `node` is the node's name and cannot be changed";
    const char *pair = find_pair(labels, change, name_bytes);
    size_t before = pair ? (size_t)(pair - labels) : strlen(labels);
    memcpy(result, labels, before);
    size_t bytes =
        before + (size_t)base_format(result + before, sizeof result - before, "%s%s%s", removes ? "" : change,
                                     removes ? "" : " ", pair ? strchr(pair, ' ') + 1 : "");
    if (bytes > JOB_LABELS_MAX)
        return "a node's labels are limited to 255 bytes";
    memcpy(labels, result, bytes + 1);
    return NULL;
}
