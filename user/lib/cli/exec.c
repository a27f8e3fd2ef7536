#include <cli/exec.h>

#include <errno.h>
#include <fcntl.h>
#include <shoal/mounts.h>
#include <shoal/runtime.h>
#include <shoal/spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

void exec_command(char *const *words)
{
    if (strchr(words[0], '/') && shoal_execve_any(words[0], words, environ) && errno != ENOEXEC)
        return;
    execvp(words[0], words);
}

bool exec_set_mpi_defaults(void)
{
    static const char *const defaults[][2] = {
        /* UCX's shared memory uses named files, which need no access to another's /proc/PID/fd. Its adaptive
         * progress waits for one epoll instance with another. */
        {"UCX_TLS", "self,posix,tcp"},
        {"UCX_POSIX_USE_PROC_LINK", "n"},
        {"UCX_NET_DEVICES", "eth0"},
        {"UCX_ADAPTIVE_PROGRESS", "n"},
        /* Open MPI 4 and 5. Shared memory needs no server, unlike process_vm_readv. */
        {"OMPI_MCA_btl_vader_single_copy_mechanism", "none"},
        {"OMPI_MCA_smsc", "^cma"},
        /* A job owns no particular CPUs, so every mpirun on a node would bind its ranks to the first ones. */
        {"OMPI_MCA_hwloc_base_binding_policy", "none"},
        {"PRTE_MCA_hwloc_default_binding_policy", "none"},
    };
    for (size_t i = 0; i < sizeof defaults / sizeof *defaults; i++)
        if (setenv(defaults[i][0], defaults[i][1], 0) != 0)
            return false;
    /* On one node, MPICH's mpirun starts its ranks without an agent. Only an image can have it. */
    return !shoal_root() || access("/usr/bin/mpiexec.hydra", F_OK) != 0 || exec_preload(EXEC_MPICH_LIBRARY);
}

bool exec_preload(const char *library)
{
    char list[1024];
    const char *others = getenv("LD_PRELOAD");
    if (others && strstr(others, library))
        return true;
    errno = E2BIG;
    return (size_t)snprintf(list, sizeof list, "%s %s", library, others ? others : "") < sizeof list &&
           setenv("LD_PRELOAD", list, 1) == 0;
}

bool exec_prepare_single_task(void)
{
    return access("/usr/lib/x86_64-linux-gnu/libopen-rte.so.40", F_OK) != 0 || exec_preload("/shoal/lib/mpi-alone.so");
}

bool exec_lacks_loader(const char *path)
{
    struct elf_linux headers;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return false;
    bool is_dynamic = shoal_linux_program(fd, &headers) == 0 && headers.interpreter[0];
    close(fd);
    return is_dynamic && access(headers.interpreter, F_OK) != 0 && errno == ENOENT;
}

const char *exec_fork_failure(int error)
{
    struct rlimit limit;
    if (error != EAGAIN)
        return strerror(error);
    if (getrlimit(RLIMIT_NPROC, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY)
        return "Resource temporarily unavailable; `ulimit -u` is reached, or " EXEC_NO_PROCESSES;
    return "Resource temporarily unavailable; " EXEC_NO_PROCESSES;
}

const char *exec_advice(const char *program)
{
    const char *slash = strrchr(program, '/');
    if (strcmp(slash ? slash + 1 : program, "bash") != 0)
        return "";
    return "; an admin gets bash for logins and jobs with `tools/cluster image setup`";
}
