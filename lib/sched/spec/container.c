/* The syntax of volumes and ports. */
#include <abi/mounts.h>
#include <abi/net_mounts.h>
#include <sched/container.h>
#include <string.h>

bool sched_path_is_under(const char *path, const char *directory)
{
    const size_t length = strlen(directory);
    return strncmp(path, directory, length) == 0 && (path[length] == '/' || !path[length]);
}

/* Moves *text to the next colon, or to its end. The root becomes an empty path. */
static const char *read_path(const char **text, char path[SCHED_VOLUME_PATH_BYTES])
{
    size_t used = 0;
    if (**text != '/')
        return "expected two absolute paths, as in /data/PATH:/inside or /data/PATH:/inside:ro";
    while (**text == '/') {
        const char *name = *text + 1;
        const size_t bytes = strcspn(name, "/:"), dots = strspn(name, ".");
        *text = name + bytes;
        if (bytes == dots && dots == 2)
            return "a path cannot contain '..'";
        if (bytes == dots && dots < 2)
            continue;
        if (used + 1 + bytes >= SCHED_VOLUME_PATH_BYTES)
            return "a path has at most 255 bytes";
        memcpy(path + used, name - 1, 1 + bytes);
        used += 1 + bytes;
    }
    path[used] = 0;
    return NULL;
}

bool sched_path_is_shared(const char *path)
{
    return sched_path_is_under(path, MOUNT_DATA) || sched_path_is_in_mount(path);
}

bool sched_path_is_in_mount(const char *path)
{
    return sched_path_is_under(path, NET_DIRECTORY) && path[sizeof NET_DIRECTORY - 1] && path[sizeof NET_DIRECTORY];
}

const char *sched_volume_check_target(const char *target)
{
    static const char *const taken[] = {MOUNT_DEVICES, MOUNT_SERVICES, MOUNT_OUTSIDE,       MOUNT_JOBS,
                                        "/proc",       "/sys",         MOUNT_DATA "/.jobs", MOUNT_DATA "/.images"};
    if (!target[0] || !target[1])
        return "a volume cannot replace the image's root";
    for (size_t i = 0; i < sizeof taken / sizeof *taken; i++)
        if (sched_path_is_under(target, taken[i]))
            return "the system has its own files at the second path";
    return NULL;
}

const char *sched_volume_read(const char *text, struct sched_volume *v)
{
    for (const char *at = text; *at; at++)
        if ((uint8_t)*at < ' ' || *at == 0x7f)
            return "it contains a control character";
    const char *why = read_path(&text, v->source);
    if (*text == ':')
        text++;
    if (!why)
        why = read_path(&text, v->target);
    if (why)
        return why;
    v->is_read_only = strcmp(text, ":ro") == 0;
    if (*text && !v->is_read_only && strcmp(text, ":rw") != 0)
        return "only :ro or :rw can follow the paths";
    if (!sched_path_is_shared(v->source))
        return "the first path must be in " MOUNT_DATA " or in an NFS mount, which all nodes share";
    return sched_volume_check_target(v->target);
}

bool sched_volumes_share_target(const char *a, const char *b)
{
    struct sched_volume x, y;
    return !sched_volume_read(a, &x) && !sched_volume_read(b, &y) && strcmp(x.target, y.target) == 0;
}

/* 0: there is none. */
static uint32_t read_port(const char **text)
{
    uint32_t port = 0;
    for (; **text >= '0' && **text <= '9' && port <= UINT16_MAX; ++*text)
        port = port * 10 + (uint32_t)(**text - '0');
    return port <= UINT16_MAX ? port : 0;
}

bool sched_ports_read(const char *text, struct sched_ports *ports)
{
    ports->first = ports->last = read_port(&text);
    if (*text == '-') {
        text++;
        ports->last = read_port(&text);
    }
    ports->is_udp = strcmp(text, "/udp") == 0;
    return ports->first && ports->first <= ports->last && (!*text || ports->is_udp || strcmp(text, "/tcp") == 0);
}

uint32_t sched_common_port(const struct sched_spec *a, const struct sched_spec *b)
{
    struct sched_ports x, y;
    SCHED_EACH_ITEM(own, a, SCHED_PORT)
    {
        if (!sched_ports_read(own, &x))
            continue;
        SCHED_EACH_ITEM(other, b, SCHED_PORT)
        {
            if (sched_ports_read(other, &y) && x.is_udp == y.is_udp && x.first <= y.last && y.first <= x.last)
                return x.first > y.first ? x.first : y.first;
        }
    }
    return 0;
}
