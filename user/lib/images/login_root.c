#include <images/login_root.h>

#include <idl/images.h>
#include <images/start.h>
#include <os/syscall.h>

#define OPEN_TRIES 5u

const char *image_environment_open(uint32_t account, const char *name, uint32_t *notices_out, handle_t *root_out)
{
    err_t err = E_NO_ENTRY; /* the name was replaced meanwhile */
    for (uint32_t tries = 0; err == E_NO_ENTRY && tries < OPEN_TRIES; tries++) {
        image_hash hash;
        handle_t service, names;
        const int error = image_resolve(account, name, hash, NULL);
        if (error)
            return image_store_error(error);
        err = image_reach_server(&service, &names);
        if (err)
            break;
        err = images_environment(service, DEADLINE_NEVER, notices_out != NULL, hash, names, notices_out, root_out);
        os_handle_close(service);
        os_handle_close(names);
    }
    if (err == E_FULL)
        return "this node's /tmp is full";
    return err ? "this node cannot mount it" : NULL;
}

enum image_temporary image_environment_find_temporary(const char *path)
{
    handle_t service, names;
    uint32_t state;
    if (image_reach_server(&service, &names))
        return TEMPORARY_ABSENT;
    const err_t err = images_find_temporary(service, DEADLINE_NEVER, path, names, &state);
    os_handle_close(service);
    os_handle_close(names);
    return err ? TEMPORARY_ABSENT : state;
}

err_t image_environment_update_temporary(const char *path, bool copies)
{
    handle_t service, names;
    err_t err = image_reach_server(&service, &names);
    if (err)
        return err;
    err = images_update_temporary(service, DEADLINE_NEVER, copies, path, names);
    os_handle_close(service);
    os_handle_close(names);
    return err;
}

err_t image_environment_reset(uint32_t user)
{
    handle_t service, names;
    err_t err = image_reach_server(&service, &names);
    if (err)
        return err;
    err = images_reset(service, DEADLINE_NEVER, user, names);
    os_handle_close(service);
    os_handle_close(names);
    return err;
}
