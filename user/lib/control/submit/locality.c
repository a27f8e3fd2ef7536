/* Asks the file system which nodes store a job's inputs. The answer is a hint, so errors are ignored. */
#include <abi/fs.h>
#include <idl/fs.h>
#include <jobs/store.h>
#include <shoal/fd.h>
#include <sys/stat.h>

#include "../private.h"

#define HINT_MS          5000u
#define WORTHWHILE_BYTES (1u << 20) /* for smaller inputs, load matters more */

static void add_holders(handle_t fs, const struct input *input, uint64_t held[NODES_MAX])
{
    struct fs_holder rows[FS_HOLDERS_ROWS_MAX / sizeof(struct fs_holder)];
    char stored[STORE_PATH_MAX];
    uint32_t bytes;
    store_input_path(input->hash, stored);
    const char *path = input->hash[0] ? stored : input->path;
    if (!path_is_shared(path) || fs_holders(fs, os_deadline_ms(HINT_MS), path, rows, sizeof rows, &bytes))
        return;
    for (uint32_t i = 0; i < bytes / sizeof rows[0]; i++)
        if (rows[i].node >= 1 && rows[i].node <= NODES_MAX)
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

uint64_t locality_of(const struct control_submission *s)
{
    uint64_t held[NODES_MAX] = {0}, most = 0, nodes = 0;
    handle_t fs;
    if (are_small_and_local(s) || shoal_data_service(&fs))
        return 0;
    for (uint32_t i = 0; i < s->input_count; i++)
        add_holders(fs, &s->inputs[i], held);
    os_handle_close(fs);
    for (uint32_t i = 0; i < NODES_MAX; i++)
        most = held[i] > most ? held[i] : most;
    for (uint32_t i = 0; i < NODES_MAX && most >= WORTHWHILE_BYTES; i++)
        nodes |= (uint64_t)(held[i] > most / 2) << i;
    return nodes;
}
