/* What every root has, whatever its image holds, and its mount points. */
#include "server.h"

#include <abi/members.h>
#include <abi/mounts.h>
#include <base/crc32c.h>
#include <base/format.h>
#include <base/try.h>
#include <idl/net.h>
#include <images/settings.h>
#include <os/hosts.h>
#include <os/service.h>
#include <os/syscall.h>
#include <shoal/net_mounts.h>
#include <shoal/network.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TEXT_BYTES      256u
#define RESOLVER_BYTES  (NET_SEARCH_DOMAINS_MAX + 64u)
#define SEARCH_WAIT_MS  2000u
#define LOCAL_HOSTS     "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n"
#define HOST_LINE_BYTES 112u
#define OWN_COMMANDS    MOUNT_OUTSIDE "/bin"

/* Keeps the image's directory if it has one. */
static err_t add_directory(struct layer *l, struct entry *parent, const char *name, uint32_t mode, struct entry **out)
{
    err_t err = entry_child(l, parent, name, out);
    if (!err && (*out)->attributes.kind == FILE_DIRECTORY)
        return E_OK;
    if (!err)
        err = entry_remove(l, *out);
    if (err && err != E_NO_ENTRY)
        return err;
    return entry_create(l, parent, name, FILE_DIRECTORY, mode, out);
}

static err_t add_mount_point(struct layer *l, struct entry *parent, const char *path)
{
    struct entry *e;
    err_t err = add_directory(l, parent, strrchr(path, '/') + 1, 0755, &e);
    if (err)
        return err;
    e->mount_point = e->changed = true;
    known_change_name(l, e);
    return E_OK;
}

err_t serve_mount_point(struct request *r, const struct images_mount_point_in *in, struct images_mount_point_out *out)
{
    const struct vfs v = layer_vfs(layer_of(r), NULL);
    struct vfs_place p;
    TRY(vfs_find(&v, &(struct vfs_path){.start = VFS_ROOT, .text = in->path}, &p));
    if (p.ending != VFS_ENDS_IN_NAME)
        return E_INVALID;
    entry_of(&p.node)->mount_point = in->is_set;
    entry_of(&p.node)->changed = true;
    known_change_name(layer_of(r), entry_of(&p.node));
    return E_OK;
}

static void mark_generated(const struct layer *l, struct entry *e)
{
    struct file_attributes now;
    e->generated_ns = l->environment && e->stored && !entry_attributes(l, e, &now) ? now.modified_ns : 0;
}

bool entry_is_generated(const struct layer *l, const struct entry *e)
{
    struct file_attributes now;
    return e->generated_ns && !entry_attributes(l, e, &now) && now.modified_ns == e->generated_ns;
}

err_t serve_generated(struct request *r, const struct images_generated_in *in, struct images_generated_out *out)
{
    const struct vfs v = layer_vfs(layer_of(r), NULL);
    struct vfs_place p;
    const err_t err = vfs_find(&v, &(struct vfs_path){.start = VFS_ROOT, .text = in->path, .follow = true}, &p);
    if (err)
        return err == E_NO_ENTRY ? E_OK : err;
    struct entry *e = entry_of(&p.node);
    if (in->marks)
        mark_generated(layer_of(r), e);
    return !e->stored || entry_is_generated(layer_of(r), e) ? E_OK : E_EXISTS;
}

static err_t write_text(const struct layer *l, struct entry *e, const char *text)
{
    char path[STORED_PATH_BYTES];
    handle_t file;
    uint32_t written = 0;
    stored_path(l, e->stored, path);
    err_t err =
        names_open(l->names, DEADLINE_NEVER, OPEN_WRITE | OPEN_TRUNCATE | OPEN_NO_WAIT, 0, path, &file, NULL, NULL);
    if (err)
        return err;
    for (uint32_t at = 0; !err && text[at]; at += written)
        err = file_write(file, DEADLINE_NEVER, at, text + at, (uint32_t)strnlen(text + at, FILE_WRITE_DATA_MAX),
                         &written);
    os_handle_close(file);
    mark_generated(l, e);
    return err;
}

static err_t add_text(struct layer *l, struct entry *directory, const char *name, const char *text)
{
    struct entry *e;
    err_t err = entry_child(l, directory, name, &e);
    if (!err)
        err = entry_remove(l, e);
    if (err && err != E_NO_ENTRY)
        return err;
    TRY(entry_create(l, directory, name, FILE_REGULAR, 0644, &e));
    TRY(stored_copy_up(l, e, true));
    return write_text(l, e, text);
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

void layer_refresh_resolver(struct layer *l)
{
    char text[RESOLVER_BYTES];
    const struct entry *etc = entry_known(l, l->root, "etc");
    struct entry *e = etc ? entry_known(l, etc, "resolv.conf") : NULL;
    if (!e || !entry_is_generated(l, e))
        return;
    describe_resolver(text);
    const uint32_t crc = crc32c(0, text, strlen(text));
    if (crc != l->resolver_crc) /* after a failure, the next login tries again */
        l->resolver_crc = write_text(l, e, text) ? 0 : crc;
}

/* The node's own name is left to DNS, which knows its present address. */
static err_t add_resolver_files(struct layer *l)
{
    char name[TEXT_BYTES] = "localhost", line[TEXT_BYTES + 1], resolver[RESOLVER_BYTES];
    struct entry *etc;
    (void)gethostname(name, sizeof name);
    base_format(line, sizeof line, "%s\n", name);
    describe_resolver(resolver);
    TRY(add_directory(l, l->root, "etc", 0755, &etc));
    TRY(add_text(l, etc, "hostname", line));
    TRY(add_text(l, etc, "resolv.conf", resolver));
    l->resolver_crc = crc32c(0, resolver, strlen(resolver));
    return add_text(l, etc, "hosts", LOCAL_HOSTS);
}

/* A member's names and addresses never change, so these files stay right wherever its layer moves. */
static err_t add_members(struct layer *l, const struct member_identity *own, char *text, size_t capacity)
{
    struct entry *etc;
    TRY(entry_child(l, l->root, "etc", &etc));
    base_format(text, capacity, "%s\n", own->hosts[own->rank].name);
    TRY(add_text(l, etc, "hostname", text));
    size_t length = base_format(text, capacity, LOCAL_HOSTS);
    for (uint32_t rank = 0; rank < own->count; rank++) {
        const uint32_t ip = member_address(own, rank);
        const char *name = own->hosts[rank].name;
        length += base_format(text + length, capacity - length, "%u.%u.%u.%u\t%s %s." CLUSTER_DOMAIN "\n", ip >> 24,
                              ip >> 16 & 0xff, ip >> 8 & 0xff, ip & 0xff, name, name);
    }
    return add_text(l, etc, "hosts", text);
}

err_t layer_name_members(struct layer *l, uint64_t task)
{
    struct member_identity own;
    handle_t net;
    if (!task || shoal_network(&net) != E_OK)
        return E_OK;
    err_t err = net_member(net, DEADLINE_NEVER, task, &own, sizeof own, NULL);
    os_handle_close(net);
    if (err)
        return err == E_NOT_FOUND ? E_OK : err;
    const size_t capacity = sizeof LOCAL_HOSTS + (size_t)own.count * HOST_LINE_BYTES;
    char *text = malloc(capacity);
    if (!text)
        return E_NO_MEMORY;
    err = add_members(l, &own, text, capacity);
    free(text);
    return err;
}

/* Puts the folders in front of PATH, unless it has them already. */
static void write_path_rule(FILE *to, const char *folders)
{
    fputs("shoal_path='", to);
    for (; *folders; folders++)
        fputs(*folders == '\'' ? "'\\''" : (char[]){*folders, 0}, to);
    fputs("'\ncase :$PATH: in *:\"$shoal_path\":*) ;; *) PATH=$shoal_path:$PATH ;; esac\nunset shoal_path\n", to);
}

/* The caller frees it. NULL: there is no memory. */
static char *make_profile(const struct layer *l)
{
    const struct image_header *index = l->content->index;
    const struct image_settings settings = {(char *)image_config(index), index->config_bytes};
    const char *path = "";
    char *text = NULL;
    size_t bytes;
    for (const char *variable = NULL;;) {
        variable = image_setting(&settings, IMAGE_VARIABLE, variable);
        if (!variable)
            break;
        if (strncmp(variable, "PATH=", strlen("PATH=")) == 0)
            path = variable + strlen("PATH=");
    }
    FILE *to = open_memstream(&text, &bytes);
    if (!to)
        return NULL;
    if (path[0])
        write_path_rule(to, path);
    fputs("case :$PATH: in *:" OWN_COMMANDS ":*) ;; *) PATH=$PATH:" OWN_COMMANDS " ;; esac\n", to);
    const bool is_whole = !ferror(to);
    if (fclose(to) == 0 && is_whole)
        return text;
    free(text);
    return NULL;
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
    char *text = make_profile(l);
    if (text)
        err = add_text(l, folder, "00-shoal.sh", text);
    else
        err = E_NO_MEMORY;
    free(text);
    return err;
}

err_t layer_furnish(struct layer *l)
{
    static const char *const top_level[] = {MOUNT_DATA, MOUNT_DEVICES, MOUNT_SERVICES, MOUNT_OUTSIDE, "/proc", "/sys"};
    struct entry *tmp;
    TRY(add_directory(l, l->root, "tmp", 01777, &tmp));
    known_change_name(l, tmp); /* an environment's has names that no change has added */
    err_t err = add_mount_point(l, tmp, MOUNT_JOBS);
    for (size_t i = 0; !err && i < sizeof top_level / sizeof *top_level; i++)
        err = add_mount_point(l, l->root, top_level[i]);
    if (!err && shoal_net_has_mounts())
        err = add_mount_point(l, l->root, NET_DIRECTORY);
    if (!err)
        err = layer_update_site_paths(l);
    if (!err)
        err = add_resolver_files(l);
    if (err)
        return err;
    return add_profile(l);
}
