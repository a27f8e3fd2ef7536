/* The cluster's images, in IMAGE_STORE. Every function blocks on /data.
 *
 * - An image is the file named by its hash. It appears there by a rename, complete and verified.
 * - A name is a symbolic link to a hash, and is replaced by a rename.
 * - `.partial-*` is an import. Its writer holds a flock on it.
 * - Publishing and sweeping hold a flock on `.lock`, so a sweep never sees a new image without its name.
 * - `.pin-HASH` exists with each image. An image server holds a shared flock on it while its node uses the image. A
 *   sweep takes the exclusive one before it asks whether a job needs the image, and keeps it until the image is
 * deleted.
 * - Only the admin role writes here. A store or image that another user could change is refused. */
#pragma once

#include <images/file.h>

#define IMAGE_STORE       "/data/.images"
#define IMAGE_NAME_MAX    63u
#define IMAGE_PATH_MAX    (sizeof IMAGE_STORE "/" + IMAGE_HASH_CHARS)
#define IMAGE_SHORT_CHARS 12u
#define IMAGE_NONE        "none" /* as a name: outside any image */

typedef char image_hash[IMAGE_HASH_CHARS + 1];

bool image_name_is_valid(const char *name);
bool image_is_hash(const char *text);
void image_path(const char *name_or_hash, char path_out[IMAGE_PATH_MAX]);

/* These return 0 or an errno value. ENOENT: no such image. EPERM: the store is not the admin's alone. */
int image_store_check(void);
/* Checks the store and the image's file. EACCES: `by_user`, and only the admin role may read it. */
int image_check(const char *hash, bool by_user);
/* `name` may also be a hash, or at least IMAGE_SHORT_CHARS of its start. */
int image_resolve(const char *name, image_hash hash_out);
/* Says what an error of these functions means. */
const char *image_store_error(int error);

/* Calls `visit` for each name, with its hash, and for each image, with NULL as its name. */
int image_each(int (*visit)(const char *name, const char *hash, void *context), void *context);

/* A descriptor that keeps sweeps from the image until it is closed or the node's lease ends, or -1. Check afterwards
 * that the image exists. */
int image_pin(const char *hash);

/* A new, locked file to write an image into, or -1 with errno. Creates the store. */
int image_partial_create(char path_out[IMAGE_PATH_MAX]);
/* Makes the synced file at `partial` the image `name`. */
int image_publish(const char *partial, const char *hash, const char *name);
/* Deletes abandoned imports, and images that have no name, no pin and no other use. */
int image_sweep(bool (*is_used)(const char *hash, void *context), void *context);
