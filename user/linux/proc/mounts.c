/* The fixed mounts, those of NFS with their site paths, and then the volumes. Volume 0 takes the place of /data. */
#include "mounts.h"

#include <abi/file.h>
#include <abi/mounts.h>
#include <mounts/record.h>
#include <shoal/net_mounts.h>
#include <shoal/volumes.h>
#include <stdlib.h>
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

#define FIRST_NET_ID 300 /* above those of volumes. Those of site paths follow */

static int fixed_mount_id(uint32_t device)
{
    for (int id = 1; id <= (int)COUNT_OF(mounts); id++)
        if (mounts[id - 1].device == device)
            return id;
    return 1;
}

int proc_mount_id(uint32_t device)
{
    if (file_device_is_net(device))
        return FIRST_NET_ID + (int)(device - FILE_DEVICE_NET_FIRST);
    return fixed_mount_id(device);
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
    write_path(to, m->source);
    write_path(to, m->path);
    fprintf(to, "%s %s 0 0\n", m->type, m->mode);
}

static void write_long_line(FILE *to, int id, const struct mount *m, const char *top)
{
    const uint32_t device = id == 1 && !shoal_root() ? FILE_DEVICE_BUNDLE : m->device;
    fprintf(to, "%d %d %u:%u ", id, m->parent, device >> 8, device & 0xff);
    write_path(to, top);
    write_path(to, m->path);
    fprintf(to, "%s - %s ", m->mode, m->type);
    write_path(to, m->source);
    fprintf(to, "%s\n", m->mode);
}

struct net_mounts {
    struct mount_table table;
    struct mount_record record;
    char source[MOUNT_SOURCE_BYTES], path[NET_MOUNT_PATH_BYTES];
};

/* The result lasts until the next call. */
static bool next_net_mount(struct net_mounts *all, uint32_t *position, struct mount *out)
{
    if (!all || !mount_table_next(&all->table, position, &all->record))
        return false;
    const struct mount_record *r = &all->record;
    *out = (struct mount){.source = mount_record_source(r, all->source),
                          .path = mount_record_path(r, all->path),
                          .type = "nfs",
                          .mode = r->flags & NET_MOUNT_READ_ONLY ? "ro" : "rw",
                          .parent = 1,
                          .device = mount_device(r)};
    return true;
}

static bool holds(const struct mount *m, const char *path)
{
    const size_t length = strlen(m->path);
    return strncmp(path, m->path, length) == 0 && (!path[length] || path[length] == '/');
}

static void write_volume(FILE *to, line_writer *write_line, struct net_mounts *net, int id, struct shown_volume v)
{
    struct mount m = mounts[fixed_mount_id(FILE_DEVICE_DATA) - 1];
    for (uint32_t position = 0; !holds(&m, v.source);)
        if (!next_net_mount(net, &position, &m))
            return;
    const char *top = v.source + strlen(m.path);
    m.path = v.target;
    if (v.flags & VOLUME_READ_ONLY)
        m.mode = "ro";
    write_line(to, id, &m, top);
}

static void write_lines(FILE *to, line_writer *write_line)
{
    const int data_id = proc_mount_id(FILE_DEVICE_DATA);
    struct net_mounts *net = malloc(sizeof *net);
    struct shown_volume v;
    struct mount m;
    if (net)
        net->table.bytes = shoal_net_table(net->table.text, sizeof net->table.text);
    for (int id = 1; id <= (int)COUNT_OF(mounts); id++)
        if (id != data_id || !shoal_volume_at(0, &v))
            write_line(to, id, &mounts[id - 1], "");
    for (uint32_t position = 0; next_net_mount(net, &position, &m);) {
        write_line(to, proc_mount_id(m.device), &m, "");
        m.path = net->record.site_path;
        if (m.path[0])
            write_line(to, proc_mount_id(m.device) + (int)NET_MOUNTS_MAX, &m, "");
    }
    for (uint32_t number = 0; shoal_volume_at(number, &v); number++)
        write_volume(to, write_line, net, number ? (int)(COUNT_OF(mounts) + number) : data_id, v);
    free(net);
}

void write_mounts(FILE *to, int unused)
{
    write_lines(to, write_short_line);
}

void write_mount_tree(FILE *to, int unused)
{
    write_lines(to, write_long_line);
}
