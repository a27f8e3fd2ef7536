/* The container images of the cluster, and of the caller's account. */
#pragma once

#include <control/control.h>
#include <images/store.h>

struct control_image {
    char name[IMAGE_NAME_MAX + 1]; /* empty: it was removed, and is kept for a job */
    image_hash hash;
    uint64_t bytes;
    int64_t added_s;
    bool is_own; /* of the caller's account */
};

typedef void control_image_visit(const struct control_image *image, void *context);

/* See image_hold. E_NOT_FOUND: no such image. */
err_t control_image_hold(struct control *c, const char *name, image_hash hash_out, handle_t *hold_out);
/* In the order of their names. */
err_t control_images_each(struct control *c, control_image_visit *visit, void *context);
err_t control_images_write(struct control *c, struct json *j);
/* Removes the name. The content goes too, unless it has another name, is in use, or a job may need it. */
err_t control_image_remove(struct control *c, const char *name);
/* In the stores of the caller and its groups, deletes the content that has no name, is not in use, and that no job may
 * need, also for a retry. */
err_t control_images_sweep(struct control *c);
/* The same in one store. `released` is NULL, or the hash of an image that the caller has just stopped using. If only a
 * node's pin keeps that image, the call waits briefly for the pin to end. */
err_t control_images_sweep_store(struct control *c, uint32_t store, const char *released);

typedef char control_image_name[IMAGE_NAME_MAX + 1];
enum control_image_scope { CONTROL_IMAGE_OWN, CONTROL_IMAGE_EVERYBODY };

/* The image of the caller's logins and jobs. False: there is none. It needs no quorum and no /data. */
bool control_image_default(const struct control *c, control_image_name name_out);
/* One of the two settings behind that, which may be IMAGE_NONE. False: it is not set. */
bool control_image_setting(const struct control *c, enum control_image_scope scope, control_image_name name_out);
/* `name` NULL removes the setting. */
err_t control_image_set_default(struct control *c, enum control_image_scope scope, const char *name);
