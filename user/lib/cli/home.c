#include <abi/file.h>
#include <abi/fs.h>
#include <abi/roles.h>
#include <base/try.h>
#include <cli/home.h>
#include <errno.h>
#include <idl/fs.h>
#include <idl/names.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define PROMPT_MS 1000u
#define STATUS_MS 5000u

/* Anybody can take a name in /data. */
static int make_admins_directory(const char *path, mode_t mode)
{
    struct stat status;
    if (lstat(path, &status) == 0)
        return status.st_uid == OWNER_ADMIN ? 0 : EPERM;
    if (errno != ENOENT)
        return errno;
    if (mkdir(path, mode) == 0)
        return chmod(path, mode) == 0 ? 0 : errno;
    if (errno != EEXIST || lstat(path, &status) != 0)
        return errno;
    return status.st_uid == OWNER_ADMIN ? 0 : EPERM;
}

int admin_home_make(void)
{
    TRY(make_admins_directory(ACCOUNT_HOMES, 0755));
    return make_admins_directory(ADMIN_HOME, 0700);
}

const char *admin_spare_home(void)
{
    return make_admins_directory(ADMIN_SPARE_HOME, 0700) ? "/" : ADMIN_SPARE_HOME;
}

static bool says_it_works(handle_t fs)
{
    struct os_memory report;
    if (os_memory_create(IPC_LENT_MAX, 0, &report))
        return false;
    const bool works = !fs_status(fs, os_deadline_ms(STATUS_MS), report.handle, 0, IPC_LENT_MAX) &&
                       ((const struct fs_status *)report.at)->health != FS_UNAVAILABLE;
    os_memory_destroy(&report);
    return works;
}

/* A call would fail only after half a minute. The status tells sooner, but asks every node. */
static bool data_works(bool waits)
{
    uint8_t attributes[NAMES_ATTRIBUTES_ATTRIBUTES_MAX];
    handle_t fs;
    if (names_open(os_startup_handle(STARTUP_NAMES), os_deadline_ms(STATUS_MS), OPEN_READ | OPEN_WRITE, 0, "/svc/fs",
                   &fs, NULL, NULL))
        return false;
    const err_t err = names_attributes(fs, os_deadline_ms(PROMPT_MS), ADMIN_HOME, attributes, sizeof attributes, NULL);
    const bool works = err == E_TIMED_OUT ? waits && says_it_works(fs) : err != E_IO;
    os_handle_close(fs);
    return works;
}

const char *admin_home_choose(bool waits, char notice_out[ADMIN_HOME_NOTICE_BYTES])
{
    int error = EIO;
    if (data_works(waits))
        error = admin_home_make();
    notice_out[0] = 0;
    if (!error)
        return ADMIN_HOME;
    const char *spare = admin_spare_home(), *why = strerror(error);
    if (error == EIO)
        why = "/data is unavailable";
    else if (error == EPERM)
        why = "another user has taken that name";
    snprintf(notice_out, ADMIN_HOME_NOTICE_BYTES,
             "Could not chdir to home directory " ADMIN_HOME ": %s. Files in %s end with this node's next reboot.\n",
             why, spare);
    return spare;
}
