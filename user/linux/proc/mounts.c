/* The fixed mounts, and then the volumes. Volume 0 takes the place of /data. */
#include "mounts.h"

#include <abi/file.h>
#include <abi/mounts.h>
#include <shoal/volumes.h>
#include <string.h>

#include "proc.h"

static const struct mount {
    const char *source, *path, *type, *mode;
    int parent; /* counted from 1 */
    uint32_t device;
} mounts[] = {{"root", "/", "shoal", "rw", 1, FILE_DEVICE_IMAGE},
              {"data", "/data", "shoal", "rw", 1, FILE_DEVICE_DATA},
              {"tmpfs", "/dev/shm", "tmpfs", "rw", 1, FILE_DEVICE_MEMORY},
              {"proc", "/proc", "proc", "rw", 1, FILE_DEVICE_PROC},
              {"sysfs", "/sys", "sysfs", "ro", 1, FILE_DEVICE_PROC},
              {"cgroup2", "/sys/fs/cgroup", "cgroup2", "ro", 5, FILE_DEVICE_PROC}};

int proc_mount_id(uint32_t device)
{
    for (int id = 1; id <= (int)COUNT_OF(mounts); id++)
        if (mounts[id - 1].device == device)
            return id;
    return 1;
}

static void write_path(FILE *to, const char *path)
{
    for (const char *at = path[0] ? path : "/"; *at; at++)
        fprintf(to, strchr(" \t\\", *at) ? "\\%03o" : "%c", *at);
    fputc(' ', to);
}

/* `top` is the part of its file system that it shows. */
typedef void line_writer(FILE *to, int id, const struct mount *m, const char *top);

static void write_short_line(FILE *to, int id, const struct mount *m, const char *top)
{
    fprintf(to, "%s ", m->source);
    write_path(to, m->path);
    fprintf(to, "%s %s 0 0\n", m->type, m->mode);
}

static void write_long_line(FILE *to, int id, const struct mount *m, const char *top)
{
    const uint32_t device = id == 1 && !shoal_root() ? FILE_DEVICE_BUNDLE : m->device;
    fprintf(to, "%d %d %u:%u ", id, m->parent, device >> 8, device & 0xff);
    write_path(to, top);
    write_path(to, m->path);
    fprintf(to, "%s - %s %s %s\n", m->mode, m->type, m->source, m->mode);
}

static void write_lines(FILE *to, line_writer *write_line)
{
    const int data_id = proc_mount_id(FILE_DEVICE_DATA);
    struct shown_volume v;
    for (int id = 1; id <= (int)COUNT_OF(mounts); id++)
        if (id != data_id || !shoal_volume_at(0, &v))
            write_line(to, id, &mounts[id - 1], "");
    for (uint32_t number = 0; shoal_volume_at(number, &v); number++) {
        struct mount m = mounts[data_id - 1];
        m.path = v.target;
        m.mode = v.flags & VOLUME_READ_ONLY ? "ro" : "rw";
        if (v.source[0])
            write_line(to, number ? (int)(COUNT_OF(mounts) + number) : data_id, &m, v.source + strlen(MOUNT_DATA));
    }
}

void write_mounts(FILE *to, int unused)
{
    write_lines(to, write_short_line);
}

void write_mount_tree(FILE *to, int unused)
{
    write_lines(to, write_long_line);
}
