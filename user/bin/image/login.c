/* `image login`: the shell of an SSH session in the default image. `image reset` discards its files. */
#include "command.h"

#include <abi/mounts.h>
#include <control/images.h>
#include <images/login_rc.h>
#include <images/login_root.h>
#include <os/log.h>
#include <os/startup.h>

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

/* A look at another image must not move the environment there, and a task's files must move and end with the task. */
static bool uses_environment(const char *name)
{
    struct control c;
    control_image_name usual;
    control_open(&c, os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER);
    const bool is_default = control_image_default(&c, usual) && strcmp(usual, name) == 0;
    control_close(&c);
    return is_default && !getenv("SHOAL_JOB");
}

static void report(uint32_t notices)
{
    if (notices & IMAGE_NOTICE_LOST)
        warnx("a server of this node has restarted; the files that your logins wrote outside " MOUNT_DATA " are lost");
    if (notices & IMAGE_NOTICE_RESET)
        warnx("an admin has reset your environment on this node; the files that your logins wrote outside " MOUNT_DATA
              " are gone");
    if (notices & IMAGE_NOTICE_SET_ASIDE)
        warnx("your default image has changed; files that could not keep their place are in " IMAGE_SET_ASIDE);
    if (notices & IMAGE_NOTICE_INCOMPLETE)
        warnx("some files from your previous image are not here yet; free space in /tmp or " IMAGE_SET_ASIDE
              ", and log in again");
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
        errx(STATUS_NO_IMAGE, "the default image %s: %s; log in as `rescue` or `ACCOUNT+rescue` to go without it", name,
             why);
    warnx("the default image %s: %s; this is Shoal's own shell", name, why);
    return become_shell(OWN_SHELL, false, command);
}

int login_command(const char *name, char *command, bool runs_rc)
{
    static const char *const shells[] = {"/bin/bash", "/bin/sh", MOUNT_OUTSIDE OWN_SHELL};
    handle_t root = HANDLE_NONE;
    uint32_t notices = 0;
    const char *why =
        uses_environment(name) ? image_environment_open(os_account(), name, &notices, &root) : obstacle(name);
    if (why)
        return go_without(name, why, command);
    report(notices);
    enter_for_login(name, root);
    provide_profile();
    const char *const *shell = shells;
    while (shell + 1 < shells + sizeof shells / sizeof *shells && access(*shell, X_OK) != 0)
        shell++;
    /* There a login finds the sockets of tmux from any image, and after a reset. Unlike the /tmp outside, the path
     * means each node's own directory to a step, whose tmux would otherwise replace the login's socket. */
    if (setenv("SHELL", *shell, 1) != 0 || setenv("TMUX_TMPDIR", MOUNT_SHARED_MEMORY, 0) != 0)
        err(STATUS_CANNOT_RUN, "environment");
    if (runs_rc)
        login_rc_run(access("/bin/sh", X_OK) == 0 ? "/bin/sh" : *shell);
    return become_shell(*shell, true, command);
}

int reset_command(const char *account)
{
    uint32_t user = 0;
    if (account && os_account_id(os_startup_handle(STARTUP_CLUSTER), account, &user))
        errx(1, "%s: no such account", account);
    const err_t failure = image_environment_reset(user);
    if (failure == E_ACCESS)
        errx(1, "resetting another account's environment needs the admin role");
    if (failure)
        errx(1, "cannot reach the image server: %s", os_error_text(failure));
    return 0;
}
