/* Which targets cp overwrites in place. */
#include <hooks.h>
#include <stdbool.h>
#include <sys/stat.h>
#include <unistd.h>

int shell_copies_in_place(const struct stat *source, const char *target, int is_archive)
{
    struct stat name, file;
    /* GNU cp refuses these targets, but scripts for earlier releases expect a new file. */
    if (lstat(target, &name) || stat(target, &file) || access(target, W_OK) || S_ISDIR(file.st_mode) ||
        S_ISSOCK(file.st_mode) || (file.st_dev == source->st_dev && file.st_ino == source->st_ino))
        return false;
    if (!S_ISREG(name.st_mode))
        return true;
    if (name.st_nlink > 1)
        return !is_archive;
    /* A running script must keep its text, and the copy of a program must be executable. */
    return !((source->st_mode | file.st_mode) & S_IXUSR);
}
