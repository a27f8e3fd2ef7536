/* The stores of images: the cluster's in IMAGE_STORE, and one below it for each account or group that has added an
 * image. A `store` is the id of its owner, so the cluster's is OWNER_ADMIN. Every function blocks on /data.
 *
 * - An image is the file named by its hash. It appears there by a rename, complete and verified.
 * - A name is a symbolic link to a hash, and is replaced by a rename.
 * - An image is written in IMAGE_STORE/.unfinished, under a flock. Image servers delete the files there that have none.
 *   Releases up to 0.5 write `.partial-*` in the store, which a sweep deletes likewise.
 * - A build locks one byte of `.builds`, which its name selects.
 * - Publishing and sweeping hold a flock on `.lock`, so a sweep never sees a new image without its name.
 * - `.pin-HASH` exists with each image. An image server holds a shared flock on it while its node uses the image. A
 *   sweep takes the exclusive one before it asks whether a job needs the image, and keeps it until the image is
 * deleted.
 * - Only its owner writes to a store. A store or image that another user could change is refused.
 * - An account can put any bytes under any hash in its store. So only that account runs them, and servers neither
 *   follow its links nor wait for its locks. The same holds for a group and its members.
 * - The owner of a file can change it through a hard link elsewhere. So the admin role takes over the files of a member
 *   who leaves the group.
 * - A group's images are named NAME@GROUP, so that no member can hide another image from a colleague. */
#pragma once

#include <abi/roles.h>
#include <images/file.h>
#include <os/account_groups.h>

#define IMAGE_STORE       "/data/.images"
#define IMAGE_NAME_MAX    63u
#define IMAGE_ACCOUNTS    IMAGE_STORE "/.accounts"
#define IMAGE_PATH_MAX    (sizeof IMAGE_ACCOUNTS "/4294967295/" + IMAGE_HASH_CHARS)
#define IMAGE_SHORT_CHARS 12u
#define IMAGE_GROUP_MARK  '@'
#define IMAGE_NONE        "none" /* as a name: outside any image */

typedef char image_hash[IMAGE_HASH_CHARS + 1];

bool image_name_is_valid(const char *name);
bool image_is_hash(const char *text);
void image_path(uint32_t store, const char *name_or_hash, char path_out[IMAGE_PATH_MAX]);

/* groups.c. In doubt, the user is no member. */
void image_group_stores(uint32_t user, struct group_list *stores_out);
bool image_is_member(uint32_t user, uint32_t group);
/* False: the name is not NAME@GROUP with a group of that user. */
bool image_group_store(uint32_t user, const char *name, uint32_t *store_out);

/* These return 0 or an errno value. ENOENT: no such image. EPERM: the store is not its owner's alone. */
int image_store_check(uint32_t store);
/* Creates it, unless it exists. This needs the admin role. */
int image_store_make(uint32_t store);
/* Gives the files of a former member in a group's store to the admin role, which the caller must have. */
int image_store_take_over(uint32_t store, uint32_t user);
/* Checks the store and the image's file. */
int image_check(uint32_t store, const char *hash);
/* The store from which `user` runs an image. EACCES: only the admin role may read it. EMLINK: several groups have it.
 */
int image_locate(uint32_t user, const char *hash, uint32_t *store_out);
/* `name` may also be a hash, or at least IMAGE_SHORT_CHARS of its start. An account's own names go first. `store_out`
 * may be NULL. */
int image_resolve(uint32_t user, const char *name, image_hash hash_out, uint32_t *store_out);
/* Says what an error of these functions means. */
const char *image_store_error(int error);

/* Calls `visit` for each name, with its hash, and for each image, with NULL as its name. */
int image_each(uint32_t store, int (*visit)(const char *name, const char *hash, void *context), void *context);

/* A descriptor for reading the image's file, or -1 with errno. */
int image_open(uint32_t store, const char *hash);
/* A descriptor that keeps sweeps from the image until it is closed or the node's lease ends, or -1. Check afterwards
 * that the image exists. */
int image_pin(uint32_t store, const char *hash);

/* Excludes other builds of a name until this process ends. Returns 0 or an errno value: EAGAIN instead of a wait. */
int image_lock_name(uint32_t store, const char *name, bool waits);
/* A new, locked file to write an image into, or -1 with errno. Call image_store_make first. */
int image_partial_create(uint32_t store, char path_out[IMAGE_PATH_MAX]);
/* Makes the synced file at `partial` the image `name`. */
int image_publish(uint32_t store, const char *partial, const char *hash, const char *name);
/* Deletes the unfinished images of all stores whose writers have ended. This needs the admin role. */
void image_remove_abandoned(void);
/* Deletes abandoned imports, and images that have no name, no pin and no other use. */
int image_sweep(uint32_t store, bool (*is_used)(const char *hash, void *context), void *context);
