/* This machine: log and services. What these need beyond other programs, the shell gives them. */
#include "shoal.h"

#include <cli/json.h>
#include <control/processes.h>
#include <idl/supervisor.h>
#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>

static handle_t needed(enum startup_handle slot)
{
    handle_t handle = os_startup_handle(slot);
    if (!handle)
        fail("permission denied: this needs an admin shell on the node itself");
    return handle;
}

int service_run(int argc, char **argv)
{
    bool as_json = argc == 2 && json_take_flag(&argc, argv);
    if (argc == 1)
        return list_services(as_json);
    handle_t supervisor = needed(STARTUP_SUPERVISOR);
    if (!supervisor)
        return 1;
    if (argc != 3 || strcmp(argv[1], "stop") != 0)
        return usage();
    if (strlen(argv[2]) > SUPERVISOR_STOP_NAME_MAX)
        return fail("%s: no such service; `service` lists them", argv[2]);
    err_t err = supervisor_stop(supervisor, DEADLINE_NEVER, argv[2]);
    return err ? fail("%s: %s", argv[2],
                      err == E_NOT_FOUND ? "no such service runs; `service` lists them" : os_error_text(err))
               : 0;
}

/* ---- log ---- */

int log_run(int argc, char **argv)
{
    const char *node = NULL, *filter = NULL;
    bool last = false;
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--node") == 0 && i + 1 < argc && !node)
            node = argv[++i];
        else if (strcmp(argv[i], "--last") == 0)
            last = true;
        else if (filter || strcmp(argv[i], "--node") == 0)
            return usage();
        else
            filter = argv[i];
    }
    err_t err = (last ? control_last_log : control_kernel_log)(control(), node, filter, stdout);
    return err ? fail("%s", control()->error) : 0;
}

int uname_run(int argc, char **argv)
{
    struct utsname name;
    const char *wanted = argc == 2 ? argv[1] : "-s";
    if (argc > 2 || wanted[0] != '-' || !wanted[1] || wanted[2])
        return usage();
    if (uname(&name) != 0)
        return fail("this machine has no name");
    switch (wanted[1]) {
    case 'a':
        printf("%s %s %s %s %s\n", name.sysname, name.nodename, name.release, name.version, name.machine);
        return 0;
    case 's':
        return puts(name.sysname) == EOF;
    case 'n':
        return puts(name.nodename) == EOF;
    case 'r':
        return puts(name.release) == EOF;
    case 'm':
        return puts(name.machine) == EOF;
    default:
        return usage();
    }
}
