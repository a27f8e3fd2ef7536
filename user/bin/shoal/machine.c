/* This machine: log, services, power. What these need beyond other programs, the shell gives them. */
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
    bool names_node = argc > 1 && strcmp(argv[1], "--node") == 0;
    int first = names_node ? 3 : 1;
    if (argc < first || argc > first + 1)
        return usage();
    return control_kernel_log(control(), names_node ? argv[2] : NULL, argv[first], stdout)
               ? fail("%s", control()->error)
               : 0;
}

/* ---- power ---- */

static int power(int argc, uint64_t how)
{
    handle_t system = needed(STARTUP_SYSTEM);
    if (argc > 1)
        return usage();
    if (!system)
        return 1;
    err_t err = os_control(system, OP_SYSTEM_POWER, how, 0, 0, 0).err;
    return fail("%s", words_for(err));
}

int reboot_run(int argc, char **argv)
{
    return power(argc, 1);
}
int poweroff_run(int argc, char **argv)
{
    return power(argc, 0);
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
