/* /net: the list of NFS mounts, and the way to their clients. Each request reads this node's copy of the records. This
 * server never calls a client, so a dead NFS server cannot stall it. */
#include "private.h"

#include <idl/cluster.h>
#include <idl/supervisor.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

static_assert(MOUNT_TABLE_BYTES == NET_MOUNTS_TABLE_TEXT_MAX, "the table fits an answer");

static struct mount_table table;
static struct mount_record record; /* of the request at hand */

/* The endpoint that was last handed out for each number. */
static struct client {
    uint64_t serial;
    uint32_t flags;
    char name[NET_MOUNT_NAME_MAX + 1];
} clients[NET_MOUNTS_MAX];

/* If the key cannot be read, the last table stands. */
const struct mount_table *net_table(void)
{
    uint32_t bytes;
    const err_t err = cluster_get_local(os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER, MOUNTS_KEY, NULL,
                                        table.text, sizeof table.text, &bytes);
    if (!err || err == E_NOT_FOUND)
        table.bytes = err ? 0 : bytes;
    return &table;
}

static err_t find_record(const struct net_mounts_attach_in *in)
{
    const struct mount_table *all = net_table();
    err_t err = E_NOT_FOUND;
    for (uint32_t position = 0; mount_table_next(all, &position, &record); err = E_NO_ENTRY)
        if (in->wanted_name[0] ? strcmp(record.name, in->wanted_name) == 0 : record.number == in->wanted_number)
            return E_OK;
    return err;
}

static err_t serve_attach(struct request *r, const struct net_mounts_attach_in *in, struct net_mounts_attach_out *out)
{
    char argument[MOUNT_ARGUMENT_BYTES];
    struct handle_info info;
    err_t err = find_record(in);
    if (err)
        return err;
    *out = (struct net_mounts_attach_out){.number = record.number,
                                          .name = record.name,
                                          .name_length = (uint32_t)strlen(record.name),
                                          .endpoint_give = true};
    err = supervisor_demand(os_startup_handle(STARTUP_SUPERVISOR), DEADLINE_NEVER, names.user, NET_CLIENT_SERVICE,
                            record.name, mount_record_argument(&record, argument), &out->endpoint);
    if (!err && out->endpoint && !os_handle_info(out->endpoint, &info)) {
        clients[record.number] = (struct client){.serial = info.serial, .flags = record.flags};
        strcpy(clients[record.number].name, record.name);
    }
    return err == E_GONE ? E_OK : err; /* the supervisor has yet to notice that the client has ended */
}

static err_t serve_identify(struct request *r, const struct net_mounts_identify_in *in,
                            struct net_mounts_identify_out *out)
{
    struct handle_info info;
    if (os_handle_info(in->file, &info) || info.remote)
        return E_NOT_FOUND;
    for (uint32_t number = 0; number < NET_MOUNTS_MAX; number++) {
        const struct client *c = &clients[number];
        if (!c->serial || c->serial != info.serial)
            continue;
        *out = (struct net_mounts_identify_out){
            .number = number, .flags = c->flags, .name = c->name, .name_length = (uint32_t)strlen(c->name)};
        return E_OK;
    }
    return E_NOT_FOUND;
}

static err_t serve_table(struct request *r, const struct net_mounts_table_in *in, struct net_mounts_table_out *out)
{
    const struct mount_table *all = net_table();
    *out = (struct net_mounts_table_out){.text = (const void *)all->text, .text_length = all->bytes};
    return E_OK;
}

static err_t serve_started(struct request *r, const struct net_mounts_started_in *in,
                           struct net_mounts_started_out *out)
{
    for (uint32_t number = 0; number < NET_MOUNTS_MAX; number++)
        if (clients[number].serial)
            out->numbers |= 1u << number;
    return E_OK;
}

static err_t serve_site_path(struct request *r, const struct net_mounts_site_path_in *in,
                             struct net_mounts_site_path_out *out)
{
    const char *path = mount_table_find(net_table(), in->name, &record) ? record.site_path : "";
    *out = (struct net_mounts_site_path_out){.path = path, .path_length = (uint32_t)strlen(path)};
    return E_OK;
}

const struct net_mounts_server net_handlers = {.started = serve_started,
                                               .attach = serve_attach,
                                               .identify = serve_identify,
                                               .table = serve_table,
                                               .site_path = serve_site_path};
