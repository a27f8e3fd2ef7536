/* Asks the file system which nodes store a job's inputs. The answer is a hint, so errors are ignored. */
#include <abi/fs.h>
#include <idl/fs.h>
#include <jobs/store.h>
#include <sched/node_ranges.h>
#include <shoal/fd.h>
#include <sys/stat.h>

#include "../private.h"

#define HINT_MS          5000u
#define WORTHWHILE_BYTES (1u << 20) /* for smaller inputs, load matters more */

static void add_holders(handle_t fs, const struct input *input, uint64_t held[CLUSTER_NODES_MAX])
{
    struct fs_holder rows[FS_HOLDERS_ROWS_MAX / sizeof(struct fs_holder)];
    char stored[STORE_PATH_MAX];
    uint32_t bytes;
    store_input_path(input->hash, stored);
    const char *path = input->hash[0] ? stored : input->path;
    if (!path_is_shared(path) || fs_holders(fs, os_deadline_ms(HINT_MS), path, rows, sizeof rows, &bytes))
        return;
    for (uint32_t i = 0; i < bytes / sizeof rows[0]; i++)
        if (node_number_is_valid(rows[i].node))
            held[rows[i].node - 1] += rows[i].bytes;
}

/* As those of a batch script are. This takes no request to another node. */
static bool are_small_and_local(const struct control_submission *s)
{
    uint64_t bytes = 0;
    for (const struct input *input = s->inputs; input < s->inputs + s->input_count; input++) {
        struct stat status;
        if (path_is_shared(input->path) || stat(input->path, &status) != 0)
            return false;
        bytes += (uint64_t)status.st_size;
    }
    return bytes < WORTHWHILE_BYTES;
}

static struct node_set main_holders(const struct control_submission *s)
{
    struct node_set nodes = {0};
    uint64_t most = 0;
    handle_t fs;
    if (are_small_and_local(s) || shoal_data_service(&fs))
        return nodes;
    uint64_t *held = calloc(CLUSTER_NODES_MAX, sizeof *held);
    for (uint32_t i = 0; held && i < s->input_count; i++)
        add_holders(fs, &s->inputs[i], held);
    os_handle_close(fs);
    for (uint32_t i = 0; held && i < CLUSTER_NODES_MAX; i++)
        if (held[i] > most)
            most = held[i];
    for (uint32_t i = 0; most >= WORTHWHILE_BYTES && i < CLUSTER_NODES_MAX; i++)
        if (held[i] > most / 2)
            node_set_add(&nodes, i + 1);
    free(held);
    return nodes;
}

void locality_prefer(struct control_submission *s)
{
    struct node_set nodes = main_holders(s);
    char higher[SCHED_NODE_RANGES_BYTES];
    s->draft.spec.preferred = nodes.words[0];
    nodes.words[0] = 0;
    sched_node_ranges_write(&nodes, higher);
    sched_draft_remove_all(&s->draft, SCHED_PREFERRED);
    if (higher[0])
        (void)sched_draft_add(&s->draft, SCHED_PREFERRED, higher);
}
