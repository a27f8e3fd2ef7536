/* `df`: the capacity of each file system, and how /data is replicated. */
#include "command.h"

#include <abi/file.h>
#include <cli/options.h>
#include <err.h>
#include <errno.h>
#include <mounts/record.h>
#include <shoal/net_mounts.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

struct df_options {
    uint64_t unit; /* 0: human-readable */
    bool portable; /* only the columns of POSIX */
};

static void print_size(uint64_t bytes, const struct df_options *options)
{
    if (options->unit)
        printf(" %11lu", (bytes + options->unit - 1) / options->unit);
    else
        printf(" %11s", human_size(bytes).text);
}

static const struct mount_table *net_table(void)
{
    static struct mount_table table;
    table.bytes = shoal_net_table(table.text, sizeof table.text);
    return &table;
}

static bool find_mount(dev_t device, struct mount_record *record_out)
{
    const struct mount_table *table = file_device_is_net(device) ? net_table() : NULL;
    for (uint32_t position = 0; table && mount_table_next(table, &position, record_out);)
        if (mount_device(record_out) == device)
            return true;
    return false;
}

static bool is_at_site_path(const char *path)
{
    char *real = realpath(path, NULL);
    const bool is_there = real && shoal_net_is_site_path(real);
    free(real);
    return is_there;
}

static int print_file_system(const char *path, const struct df_options *options)
{
    struct stat file;
    struct statvfs space;
    if (stat(path, &file) || statvfs(path, &space)) {
        int cause = errno;
        fflush(stdout);
        errno = cause;
        warn("%s", path);
        return 1;
    }
    bool data = file.st_dev == FILE_DEVICE_DATA, bundle = file.st_dev == FILE_DEVICE_BUNDLE;
    uint64_t total = (uint64_t)space.f_blocks * space.f_frsize, available = (uint64_t)space.f_bavail * space.f_frsize;
    const char *name = "memory", *mount_point = "/tmp";
    char source[MOUNT_SOURCE_BYTES], top[NET_MOUNT_PATH_BYTES];
    struct mount_record record;
    if (find_mount(file.st_dev, &record)) {
        name = mount_record_source(&record, source);
        mount_point = is_at_site_path(path) ? record.site_path : mount_record_path(&record, top);
    } else if (data) {
        name = "cluster";
        mount_point = "/data";
    } else if (bundle) {
        name = "bundle";
        mount_point = "/";
    }
    printf("%-10s", name);
    print_size(total, options);
    print_size(total - available, options);
    print_size(available, options);
    printf(" %3lu%% %s", total ? (100 * (total - available) + total - 1) / total : 0, mount_point);
    if (data && !options->portable) {
        fputs(" (", stdout);
        print_replicas(&fetch_status()->status);
        putchar(')');
    }
    putchar('\n');
    if (data && !options->portable && isatty(STDOUT_FILENO))
        print_warning();
    return 0;
}

/* A server that does not answer gets a warning instead of a row, so that the other rows appear. */
static int print_mounts(const struct df_options *options)
{
    const struct mount_table table = *net_table();
    char path[NET_MOUNT_PATH_BYTES], reason[NET_MOUNTS_STATE_REASON_MAX + 1];
    struct mount_record record;
    int status = 0;
    for (uint32_t position = 0; mount_table_next(&table, &position, &record);) {
        fflush(stdout);
        const bool is_up = mount_probe(record.name, reason) == NET_MOUNT_UP;
        const char *top =
            shoal_net_is_site_path(record.site_path) ? record.site_path : mount_record_path(&record, path);
        if (!is_up)
            warnx("%s: %s", top, reason);
        status |= is_up ? print_file_system(top, options) : 1;
    }
    return status;
}

static bool read_unit(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    uint64_t *unit = option->context;
    if (option->letter == 'h')
        *unit = 0;
    else
        *unit = option->letter == 'k' ? 1024 : 1 << 20;
    return true;
}

int df_command(int argc, char **argv)
{
    static char *const everything[] = {"/", "/tmp", "/data", NULL};
    struct df_options options = {.unit = 1024};
    const struct cli_option df_options[] = {
        CLI_CALL(NULL, 'h', CLI_NO_VALUE, read_unit, &options.unit),
        CLI_CALL(NULL, 'k', CLI_NO_VALUE, read_unit, &options.unit),
        CLI_CALL(NULL, 'm', CLI_NO_VALUE, read_unit, &options.unit),
        CLI_FLAG(NULL, 'P', &options.portable),
        CLI_END,
    };
    struct cli_parser p = {.max = CLI_ANY};
    if (!cli_parse(&p, df_options, argv + 1))
        return cli_usage(&p, "usage: df [-h|-k|-m] [-P] [PATH...]\n");
    const char *size = "Size";
    if (options.unit)
        size = options.unit == 1024 ? "1K-blocks" : "1M-blocks";
    printf("Filesystem %11s %11s %11s Use%% Mounted on\n", size, "Used", "Available");
    int status = 0;
    for (char *const *path = p.count ? p.operands : everything; *path; path++)
        status |= print_file_system(*path, &options);
    return p.count ? status : status | print_mounts(&options);
}
