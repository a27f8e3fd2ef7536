/* The first ~/.profile. A login shell reads ~/.bashrc, where installers write, only if its profile says so. */
#include "command.h"

#include <fcntl.h>

static const char profile[] = "# Login shells read this file. Shoal creates it in a home that has no profile.\n"
                              "PATH=$HOME/.local/bin:$HOME/bin:$PATH\n"
                              "case ${BASH-} in */bash) [ ! -r ~/.bashrc ] || . ~/.bashrc ;; esac\n";

static bool lacks(int home, const char *name)
{
    return faccessat(home, name, F_OK, 0) != 0 && errno == ENOENT;
}

/* After a failure, such as a full disk, the next login tries again. */
void provide_profile(void)
{
    const char *path = getenv("HOME");
    const int home = path ? open(path, O_RDONLY | O_DIRECTORY) : -1;
    if (home < 0)
        return;
    const bool has_none = lacks(home, ".profile") && lacks(home, ".bash_profile") && lacks(home, ".bash_login");
    const int fd = has_none ? openat(home, ".profile", O_WRONLY | O_CREAT | O_EXCL, 0644) : -1;
    if (fd >= 0) {
        const bool is_written = write(fd, profile, sizeof profile - 1) == sizeof profile - 1;
        if (close(fd) != 0 || !is_written)
            (void)unlinkat(home, ".profile", 0);
    }
    close(home);
}
