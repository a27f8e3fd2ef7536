/* Starting programs in images. A program is started as `image run`, which enters the image and then becomes it. */
#pragma once

#include <images/store.h>
#include <sched/spec.h>

#define IMAGE_PROGRAM "/bin/image"
#define RANK_PROGRAM  "/bin/step-rank" /* goes in front of the command of an MPI job's task */

#define TASK_START_PROGRAM "/bin/task-start" /* sets a task's variables and streams */

/* Values of `image run --check`. */
#define IMAGE_OF_DEFAULT "default"
#define IMAGE_OF_WORDS   "words"

/* In a specification's `from_image`, from LEVEL_KEPT_RESULTS on: the volumes that the image declares get folders. */
#define SCHED_VOLUMES_FROM_IMAGE (1u << 6)

/* With `image run --join`, this descriptor may be the root of a running task. So it is with `image keep --layer`. */
#define IMAGE_JOINED_FD 3

#define IMAGE_KEEP_LATER 75u /* the exit status of `image keep` while /data is full or unavailable */

enum image_start {
    IMAGE_FRESH,          /* the image's environment, directory and entry point apply */
    IMAGE_NO_ENTRY_POINT, /* the first two apply */
    IMAGE_INHERITED       /* the caller is in the image, and passes on its own */
};

/* The command that runs `words` in an image; with `hash` NULL, just `words`. A name may follow the hash. The variables
 * and the --directory of `spec`, which may be NULL, override the image's. The caller frees the vector, which points
 * into the arguments. NULL: out of memory. */
char **image_command(const char *hash, enum image_start start, const struct sched_spec *spec, char *const *words);

/* The same for a task of a submitted job, or for its health check or `job exec`, that starts in `directory`. Its
 * scratch directory identifies the task. */
char **image_task_command(const struct sched_spec *spec, const char *scratch, bool is_check, const char *directory,
                          char *const *words);

/* The same for a task that only holds its node. No entry point runs. */
char **image_holder_command(const struct sched_spec *spec, const char *scratch, const char *directory,
                            char *const *words);

/* Blocks. This node's image server and name space. The caller closes both handles, unless it fails. */
err_t image_reach_server(handle_t *service_out, handle_t *names_out);

/* Blocks. As images.mount. E_NO_DEVICE: the node has no image server. */
err_t image_mount(const char *hash, handle_t *root_out);

/* Blocks. As image_resolve, and the image then stays in the store until the handle is closed, even if its name is
 * replaced or removed. The handle is HANDLE_NONE if this process cannot mount the image. */
int image_hold(uint32_t user, const char *name, image_hash hash_out, handle_t *hold_out);

/* Blocks. Has the image server create the store of this process's account, or of one of its groups. */
err_t image_own_store_make(uint32_t store);

/* Blocks. False: this process is in no image. */
bool image_current(image_hash hash_out);

/* The image of a submitted job. False: it has none. */
bool image_spec_hash(const struct sched_spec *spec, image_hash hash_out);
