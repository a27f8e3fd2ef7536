/* What every root has, whatever its image holds, and its mount points. */
#include "server.h"

#include <abi/mounts.h>
#include <base/format.h>
#include <idl/net.h>
#include <os/hosts.h>
#include <os/service.h>
#include <os/syscall.h>
#include <shoal/network.h>
#include <string.h>
#include <unistd.h>

#define TEXT_BYTES     256u
#define RESOLVER_BYTES (NET_SEARCH_DOMAINS_MAX + 64u)
#define SEARCH_WAIT_MS 2000u
#define OWN_COMMANDS   MOUNT_OUTSIDE "/bin"

/* Keeps the image's directory if it has one. */
static err_t add_directory(struct layer *l, struct entry *parent, const char *name, uint32_t mode, struct entry **out)
{
    err_t err = entry_child(l, parent, name, out);
    if (!err && (*out)->attributes.kind == FILE_DIRECTORY)
        return E_OK;
    if (!err)
        err = entry_remove(l, *out);
    return err && err != E_NO_ENTRY ? err : entry_create(l, parent, name, FILE_DIRECTORY, mode, out);
}

static err_t add_mount_point(struct layer *l, struct entry *parent, const char *path)
{
    struct entry *e;
    err_t err = add_directory(l, parent, strrchr(path, '/') + 1, 0755, &e);
    if (!err)
        e->mount_point = e->changed = true;
    return err;
}

err_t serve_mount_point(struct request *r, const struct images_mount_point_in *in, struct images_mount_point_out *out)
{
    const struct vfs v = layer_vfs(layer_of(r));
    struct vfs_place p;
    const err_t err = vfs_find(&v, &(struct vfs_path){.start = VFS_ROOT, .text = in->path}, &p);
    if (err || p.ending != VFS_ENDS_IN_NAME)
        return err ? err : E_INVALID;
    entry_of(&p.node)->mount_point = in->is_set;
    entry_of(&p.node)->changed = true;
    return E_OK;
}

static err_t add_text(struct layer *l, struct entry *directory, const char *name, const char *text)
{
    char path[STORED_PATH_BYTES];
    struct entry *e;
    handle_t file;
    uint32_t written;
    err_t err = entry_child(l, directory, name, &e);
    if (!err)
        err = entry_remove(l, e);
    if ((err && err != E_NO_ENTRY) || (err = entry_create(l, directory, name, FILE_REGULAR, 0644, &e)) ||
        (err = stored_copy_up(l, e, true)))
        return err;
    stored_path(l, e->stored, path);
    if ((err = names_open(l->names, DEADLINE_NEVER, OPEN_WRITE, 0, path, &file, NULL, NULL)))
        return err;
    err = file_write(file, DEADLINE_NEVER, 0, text, (uint32_t)strlen(text), &written);
    os_handle_close(file);
    return err;
}

/* The cluster's own domain goes first, so that its names never wait for the network's DNS. */
static void describe_resolver(char text[RESOLVER_BYTES])
{
    char domains[NET_SEARCH_DOMAINS_MAX + 1] = "";
    handle_t net;
    if (shoal_network(&net) == E_OK) {
        if (net_search(net, os_deadline_ms(SEARCH_WAIT_MS), domains) != E_OK)
            domains[0] = 0;
        os_handle_close(net);
    }
    base_format(text, RESOLVER_BYTES, "nameserver " DNS_ADDRESS "\n%s%s%s",
                domains[0] ? "search " CLUSTER_DOMAIN " " : "", domains, domains[0] ? "\n" : "");
}

/* The node's own name is left to DNS, which knows its present address. */
static err_t add_resolver_files(struct layer *l)
{
    char name[TEXT_BYTES] = "localhost", line[TEXT_BYTES + 1], resolver[RESOLVER_BYTES];
    struct entry *etc;
    (void)gethostname(name, sizeof name);
    base_format(line, sizeof line, "%s\n", name);
    describe_resolver(resolver);
    err_t err = add_directory(l, l->root, "etc", 0755, &etc);
    if (err || (err = add_text(l, etc, "hostname", line)) || (err = add_text(l, etc, "resolv.conf", resolver)))
        return err;
    return add_text(l, etc, "hosts", "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n");
}

/* The /etc/profile of most systems replaces PATH, and then reads this folder. */
static err_t add_profile(struct layer *l)
{
    struct entry *etc, *folder;
    err_t err = entry_child(l, l->root, "etc", &etc);
    if (!err)
        err = entry_child(l, etc, "profile.d", &folder);
    if (err || folder->attributes.kind != FILE_DIRECTORY)
        return err == E_NO_ENTRY ? E_OK : err;
    return add_text(l, folder, "00-shoal.sh",
                    "case :$PATH: in *:" OWN_COMMANDS ":*) ;; *) PATH=$PATH:" OWN_COMMANDS " ;; esac\n");
}

err_t layer_furnish(struct layer *l)
{
    static const char *const top_level[] = {MOUNT_DATA, MOUNT_DEVICES, MOUNT_SERVICES, MOUNT_OUTSIDE, "/proc", "/sys"};
    struct entry *tmp;
    err_t err = add_directory(l, l->root, "tmp", 01777, &tmp);
    if (!err)
        err = add_mount_point(l, tmp, MOUNT_JOBS);
    for (size_t i = 0; !err && i < sizeof top_level / sizeof *top_level; i++)
        err = add_mount_point(l, l->root, top_level[i]);
    if (!err)
        err = add_resolver_files(l);
    return err ? err : add_profile(l);
}
