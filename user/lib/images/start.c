#include <images/start.h>

#include <idl/images.h>
#include <shoal/mounts.h>
#include <stdlib.h>
#include <string.h>

#define OWN_WORDS_MAX 8u /* with the final NULL */

static const char *next_variable(const struct sched_spec *spec, const char *variable)
{
    return spec ? sched_item_next(spec, SCHED_ENV, variable) : NULL;
}

char **image_command(const char *hash, enum image_start start, const struct sched_spec *spec, char *const *words)
{
    size_t count = 0;
    while (words[count])
        count++;
    size_t capacity = count + OWN_WORDS_MAX;
    for (const char *variable = NULL; (variable = next_variable(spec, variable));)
        capacity += 2;
    const char **command = calloc(capacity, sizeof *command), **at = command;
    if (!command)
        return NULL;
    if (spec && spec->mpi)
        *at++ = MPI_PROGRAM;
    if (!hash) {
        memcpy(at, words, count * sizeof *at);
        return (char **)command;
    }
    *at++ = IMAGE_PROGRAM;
    *at++ = "run";
    if (start != IMAGE_FRESH)
        *at++ = start == IMAGE_INHERITED ? "--inherit" : "--entrypoint=";
    for (const char *variable = NULL; (variable = next_variable(spec, variable));) {
        *at++ = "--env";
        *at++ = variable;
    }
    *at++ = hash;
    *at++ = "--";
    memcpy(at, words, count * sizeof *at);
    return (char **)command;
}

/* An image without a name is the one that the submitter ran in. */
char **image_task_command(const struct sched_spec *spec, bool is_check, char *const *words)
{
    const char *item = sched_item_next(spec, SCHED_IMAGE, NULL);
    struct sched_spec own = *spec;
    own.mpi = spec->mpi && !is_check;
    return image_command(item, item && item[IMAGE_HASH_CHARS] && !is_check ? IMAGE_FRESH : IMAGE_NO_ENTRY_POINT, &own,
                         words);
}

bool image_current(image_hash hash_out)
{
    return shoal_root() && images_identity(shoal_root(), DEADLINE_NEVER, hash_out) == E_OK;
}

bool image_spec_hash(const struct sched_spec *spec, image_hash hash_out)
{
    const char *item = sched_item_next(spec, SCHED_IMAGE, NULL);
    if (item)
        strlcpy(hash_out, item, sizeof(image_hash));
    return item != NULL;
}
