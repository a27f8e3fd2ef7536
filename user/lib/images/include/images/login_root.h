/* The caller's environment on this node: the root that its logins and SFTP share. All functions block. E_NO_DEVICE: the
 * node has no image server. */
#pragma once

#include <images/store.h>

#define IMAGE_SET_ASIDE "/lost+found"

/* What has happened to an environment since the last login. */
enum image_notice {
    IMAGE_NOTICE_LOST = 1,      /* a server has restarted */
    IMAGE_NOTICE_SET_ASIDE = 2, /* files of an earlier image's layer are in IMAGE_SET_ASIDE */
    IMAGE_NOTICE_INCOMPLETE = 4 /* some of those files could not be carried over yet */
};

/* Opens it on the image that `account` knows by this name. Returns NULL, or why that is not possible. With
 * `notices_out` NULL, the notices wait for another caller. */
const char *image_environment_open(uint32_t account, const char *name, uint32_t *notices_out, handle_t *root_out);
/* As images.find_temporary; with an empty name, whether it exists. This needs neither an image nor /data. */
bool image_environment_has_temporary(const char *name, bool writes);
/* Discards it. An admin may name another `user` than 0, which means the caller. */
err_t image_environment_reset(uint32_t user);
