/* The image that logins and jobs get when they name none. A user's own choice goes before that for everybody. Both are
 * cluster keys with an image's name or IMAGE_NONE, and are read from this node's copy, so a login needs no quorum. */
#include "../private.h"

#include <abi/roles.h>
#include <abi/system_keys.h>
#include <base/try.h>
#include <control/images.h>
#include <os/log.h>

#define EVERYBODYS_KEY ".shoal/default-image"
#define OWN_KEY        PRIVATE_KEY_MARK "%u/default-image"
#define KEY_BYTES      (sizeof OWN_KEY + 10)

static err_t key_of(const struct control *c, enum control_image_scope scope, char key_out[KEY_BYTES])
{
    char prefix[CLUSTER_PREFIX_MAX + 1];
    uint32_t classes = 0;
    strlcpy(key_out, EVERYBODYS_KEY, KEY_BYTES);
    if (scope == CONTROL_IMAGE_EVERYBODY)
        return E_OK;
    const err_t err = cluster_permissions(c->cluster, deadline_in(c, CALL_MS), &classes, prefix);
    snprintf(key_out, KEY_BYTES, OWN_KEY, cluster_user(classes));
    return err;
}

bool control_image_setting(const struct control *c, enum control_image_scope scope, control_image_name name_out)
{
    char key[KEY_BYTES];
    uint32_t bytes = 0;
    err_t err = key_of(c, scope, key);
    if (!err)
        err = cluster_get_local(c->cluster, deadline_in(c, CALL_MS), key, NULL, name_out, IMAGE_NAME_MAX, &bytes);
    name_out[err ? 0 : bytes] = 0;
    return name_out[0];
}

bool control_image_default(const struct control *c, control_image_name name_out)
{
    const bool is_set = control_image_setting(c, CONTROL_IMAGE_OWN, name_out) ||
                        control_image_setting(c, CONTROL_IMAGE_EVERYBODY, name_out);
    return is_set && strcmp(name_out, IMAGE_NONE) != 0;
}

static err_t check_name(struct control *c, enum control_image_scope scope, const char *name)
{
    image_hash hash;
    if (strcmp(name, IMAGE_NONE) == 0)
        return E_OK;
    if (!image_name_is_valid(name))
        return control_fail(c, E_INVALID, "%.70s is not the name of an image; `image list` shows them", name);
    const int error = image_resolve(scope == CONTROL_IMAGE_OWN ? callers_account(c) : OWNER_ADMIN, name, hash, NULL);
    if (error)
        return control_fail(c, E_NOT_FOUND, "%s: %s", name, image_store_error(error));
    return E_OK;
}

err_t control_image_set_default(struct control *c, enum control_image_scope scope, const char *name)
{
    char key[KEY_BYTES];
    if (name)
        TRY(check_name(c, scope, name));
    err_t err = key_of(c, scope, key);
    if (!err && name)
        err = cluster_put(c->cluster, deadline_in(c, CALL_MS), UINT64_MAX, key, name, (uint32_t)strlen(name), NULL);
    else if (!err)
        err = cluster_del(c->cluster, deadline_in(c, CALL_MS), UINT64_MAX, key, NULL);
    if (!err || err == E_NOT_FOUND)
        return E_OK;
    if (err == E_NO_RIGHT && scope == CONTROL_IMAGE_EVERYBODY)
        return control_fail(c, err, "the default for everybody needs the admin role");
    return control_fail(c, err, "cannot store the default image: %s", os_error_text(err));
}
