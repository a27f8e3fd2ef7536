/* Finding the network server, and naming its interfaces. */
#include <errno.h>
#include <idl/names.h>
#include <idl/process.h>
#include <net/if.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/network.h>
#include <stdlib.h>
#include <string.h>

#include "libc.h"

static bool uses_own_name_space(void)
{
    struct handle_info info;
    const char *choice = getenv("SHOAL_NET");
    return (choice && strcmp(choice, "caller") == 0) || (os_handle_info(libc_names(), &info) == E_OK && !info.remote);
}

err_t shoal_network(handle_t *net_out)
{
    handle_t names;
    if (!libc_names())
        return os_lookup("net", DEADLINE_NEVER, net_out);
    if (uses_own_name_space() || process_names(os_startup_handle(STARTUP_CONTROL), DEADLINE_NEVER, &names) != E_OK)
        return libc_service("net", net_out);
    err_t err = names_open(names, DEADLINE_NEVER, OPEN_READ | OPEN_WRITE, 0, "/svc/net", net_out, NULL, NULL);
    os_handle_close(names);
    return err;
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
