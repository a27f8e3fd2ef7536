/* `image login`: the shell of an SSH session in the default image. */
#include "command.h"

#include <abi/mounts.h>

#define OWN_SHELL "/bin/sh"

/* NULL: it can be entered. The handle that keeps it ends with `exec`. */
static const char *obstacle(const char *name)
{
    image_hash hash;
    handle_t hold;
    const int error = image_hold(os_account(), name, hash, &hold);
    if (error)
        return image_store_error(error);
    return hold ? NULL : "this node cannot mount it";
}

static int become_shell(const char *path, bool is_login, char *command)
{
    if (command)
        execl(path, strrchr(path, '/') + 1, "-c", command, NULL);
    else
        execl(path, strrchr(path, '/') + 1, is_login ? "-l" : NULL, NULL);
    warn("%s", path);
    return STATUS_CANNOT_RUN;
}

/* A person can go on without the image, and so can the admin's repairs. Others' scripts would run the wrong programs.
 */
static int go_without(const char *name, const char *why, char *command)
{
    const char *role = getenv("SHOAL_ROLE");
    const bool is_admin = role && strcmp(role, "admin") == 0;
    if (command && !is_admin)
        errx(STATUS_NO_IMAGE, "the default image %s: %s; log in as `rescue` to go without it", name, why);
    warnx("the default image %s: %s; this is Shoal's own shell", name, why);
    return become_shell(OWN_SHELL, false, command);
}

int login_command(const char *name, char *command)
{
    static const char *const shells[] = {"/bin/bash", "/bin/sh", MOUNT_OUTSIDE OWN_SHELL};
    const char *why = obstacle(name);
    if (why)
        return go_without(name, why, command);
    enter_for_login(name);
    const char *const *shell = shells;
    while (shell + 1 < shells + sizeof shells / sizeof *shells && access(*shell, X_OK) != 0)
        shell++;
    /* Each login has a /tmp of its own, and a later one must find the sockets of tmux. */
    if (setenv("SHELL", *shell, 1) != 0 || setenv("TMUX_TMPDIR", MOUNT_OUTSIDE "/tmp", 0) != 0)
        err(STATUS_CANNOT_RUN, "environment");
    return become_shell(*shell, true, command);
}
