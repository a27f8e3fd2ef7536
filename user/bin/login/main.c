/* What the supervisor starts on a terminal: the console's shell, the configured command, or with --agent the agent. */
#include "agent.h"

#include <cli/home.h>
#include <err.h>
#include <idl/file.h>
#include <idl/terminal.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/cluster.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define DRAIN_MS 20000u /* the console's whole buffer at 9600 baud; a stalled line must not prevent the power-off */

static void show_banner(void)
{
    struct cluster_status status;
    const char *name = getenv("node");
    printf("\nShoal on %s", name ? name : "this machine");
    if (shoal_cluster() && shoal_cluster_status(shoal_cluster(), shoal_in_ms(500), &status) == E_OK &&
        status.state != CLUSTER_MEMBER && status.waiting[0])
        printf("; not yet a member of its cluster (waiting for %s)", status.waiting);
    printf(".\n`help` lists the commands. `status` shows the state of this node.\n\n");
    fflush(stdout);
}

/* `run = COMMAND` in the configuration. The machine then powers off, and an emulator exits with the command's status.
 */
static int run_configured(const char *command)
{
    int ended = system(command);
    int status = WIFEXITED(ended) ? WEXITSTATUS(ended) : 128 + WTERMSIG(ended);
    (void)terminal_drain(os_startup_handle(STARTUP_STDOUT), shoal_in_ms(DRAIN_MS));
    os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_POWER, 0, (uint64_t)status, 0, 0);
    return status;
}

/* A console is for repairs too, and starts before /data does. So only a `login` that somebody has typed goes there. */
static void enter_home(bool is_typed)
{
    char notice[ADMIN_HOME_NOTICE_BYTES] =
        "Files in this directory end with the next reboot. `login` starts a shell in " ADMIN_HOME ".\n";
    const char *home = is_typed ? admin_home_choose(true, notice) : admin_spare_home();
    setenv("HOME", home, 1);
    if (chdir(home) != 0)
        err(1, "%s", home);
    fputs(notice, stdout);
    fflush(stdout);
}

int main(int argc, char **argv)
{
    const bool is_typed = getenv("HOME");
    setenv("PATH", "/bin", 0);
    setenv("HOME", "/tmp", 0);
    if (argc > 1 && strcmp(argv[1], "--agent") == 0)
        return agent_run();
    if (chdir("/tmp") != 0)
        perror("login: /tmp");
    file_terminal_set(os_startup_handle(STARTUP_STDIN), DEADLINE_NEVER, 0); /* the last shell may have left it raw */
    const char *command = getenv("run");
    if (command)
        return run_configured(command);
    if (!is_typed)
        show_banner();
    enter_home(is_typed);
    execl("/bin/sh", "sh", NULL);
    perror("login: /bin/sh");
    return 126;
}
