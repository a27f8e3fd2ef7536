/* The caller's environment on this node: the root that its logins and SFTP share. All functions block. E_NO_DEVICE: the
 * node has no image server. */
#pragma once

#include <images/store.h>

#define IMAGE_SET_ASIDE "/lost+found"

/* What has happened to an environment since the last login. */
enum image_notice {
    IMAGE_NOTICE_LOST = 1,       /* a server has restarted */
    IMAGE_NOTICE_SET_ASIDE = 2,  /* files of an earlier image's layer are in IMAGE_SET_ASIDE */
    IMAGE_NOTICE_INCOMPLETE = 4, /* some of those files could not be carried over yet */
    IMAGE_NOTICE_RESET = 8       /* by an admin */
};

/* What it has at a path in /tmp, compared with the node. */
enum image_temporary {
    TEMPORARY_ABSENT,
    TEMPORARY_OLDER,   /* the node's file was not copied, or has changed since */
    TEMPORARY_SAME,    /* an unchanged copy, or a directory that both have */
    TEMPORARY_NEWER,   /* a changed copy, or a path that the node lacks */
    TEMPORARY_PRIVATE, /* the path's first name is the environment's alone */
};

/* Opens it on the image that `account` knows by this name. Returns NULL, or why that is not possible. With
 * `notices_out` NULL, the notices wait for another caller. */
const char *image_environment_open(uint32_t account, const char *name, uint32_t *notices_out, handle_t *root_out);
/* As images.find_temporary and images.update_temporary. They need neither an image nor /data. */
enum image_temporary image_environment_find_temporary(const char *path);
err_t image_environment_update_temporary(const char *path, bool copies);
/* Discards it. An admin may name another `user` than 0, which means the caller. */
err_t image_environment_reset(uint32_t user);
