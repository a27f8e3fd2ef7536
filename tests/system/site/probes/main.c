#include "probes.h"

#include <err.h>
#include <stdarg.h>
#include <sys/socket.h>
#include <sys/un.h>

gid_t further_group;

void say(const char *what, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    printf("%s: ", what);
    vprintf(format, arguments);
    putchar('\n');
    fflush(stdout);
    va_end(arguments);
}

void say_outcome(const char *what, long result)
{
    say(what, "%s", result < 0 ? strerrorname_np(errno) : "success");
}

void say_number(const char *what, long result)
{
    if (result < 0)
        say_outcome(what, result);
    else
        say(what, "%ld", result);
}

static const char *name_of_group(gid_t group)
{
    if (group == getegid())
        return "the process's group";
    return group == further_group ? "the further group" : "another group";
}

void say_file(const char *what, const char *path)
{
    struct stat s;
    if (lstat(path, &s))
        say_outcome(what, -1);
    else
        say(what, "%o, %s", s.st_mode, name_of_group(s.st_gid));
}

int must(long result, const char *call)
{
    if (result < 0)
        err(1, "%s", call);
    return (int)result;
}

int new_file(const char *path, mode_t mode)
{
    const int fd = MUST(open(path, O_RDWR | O_CREAT, mode));
    MUST(write(fd, "hello", 5));
    return fd;
}

int bound_socket(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const int fd = MUST(socket(AF_UNIX, SOCK_STREAM, 0));
    strcpy(address.sun_path, path);
    return bind(fd, (struct sockaddr *)&address, sizeof address) ? -1 : fd;
}

static bool run(probe *p)
{
    static int count;
    char directory[16];
    int status;
    snprintf(directory, sizeof directory, "%d", ++count);
    if (!MUST(fork())) {
        MUST(mkdir(directory, 0755));
        MUST(chdir(directory));
        p();
        exit(0);
    }
    MUST(wait(&status));
    return status == 0;
}

/* The site's id of the further group differs from Shoal's, so it is taken from a directory. */
int main(int argc, char **argv)
{
    static probe *const *const lists[] = {permission_probes, acl_probes, file_probes, lock_probes, event_probes, NULL};
    struct stat project;
    bool has_failed = false;
    if (argc != 2)
        errx(2, "usage: probes DIRECTORY");
    umask(022);
    MUST(chdir(argv[1]));
    MUST(stat("project", &project));
    further_group = project.st_gid;
    for (probe *const *const *list = lists; *list; list++)
        for (probe *const *p = *list; *p; p++)
            has_failed |= !run(*p);
    return has_failed;
}
