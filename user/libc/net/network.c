/* Finding the network server, and naming its interfaces. */
#include <abi/members.h>
#include <base/try.h>
#include <errno.h>
#include <idl/names.h>
#include <idl/net.h>
#include <net/if.h>
#include <os/service.h>
#include <os/syscall.h>
#include <shoal/network.h>
#include <stdlib.h>
#include <string.h>

#include "files/files.h"

err_t shoal_network(handle_t *net_out)
{
    const char *choice = getenv("SHOAL_NET");
    if (!libc_names())
        return os_lookup("net", DEADLINE_NEVER, net_out);
    handle_t names = choice && strcmp(choice, "caller") == 0 ? libc_names() : mount_local_names();
    return names_open(names, DEADLINE_NEVER, OPEN_READ | OPEN_WRITE, 0, "/svc/net", net_out, NULL, NULL);
}

err_t shoal_member(struct member_identity *identity_out)
{
    handle_t net;
    TRY(shoal_network(&net));
    const err_t err = net_member(net, DEADLINE_NEVER, 0, identity_out, sizeof *identity_out, NULL);
    os_handle_close(net);
    return err == E_BAD_SYSCALL ? E_NOT_FOUND : err;
}

bool shoal_is_member(struct member_identity *identity_out)
{
    return getenv("SHOAL_MOVABLE") && shoal_member(identity_out) == E_OK;
}

static struct if_nameindex interfaces[] = {{1, "lo"}, {2, "eth0"}, {0, NULL}};

unsigned if_nametoindex(const char *name)
{
    for (const struct if_nameindex *i = interfaces; i->if_name; i++)
        if (strcmp(i->if_name, name) == 0)
            return i->if_index;
    errno = ENODEV;
    return 0;
}

char *if_indextoname(unsigned index, char *name)
{
    for (const struct if_nameindex *i = interfaces; i->if_name; i++)
        if (i->if_index == index)
            return memcpy(name, i->if_name, strlen(i->if_name) + 1);
    errno = ENXIO;
    return NULL;
}

struct if_nameindex *if_nameindex(void)
{
    struct if_nameindex *list = malloc(sizeof interfaces);
    return list ? memcpy(list, interfaces, sizeof interfaces) : NULL;
}

void if_freenameindex(struct if_nameindex *list)
{
    free(list);
}
