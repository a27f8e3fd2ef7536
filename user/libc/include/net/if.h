/* Network interfaces: lo (index 1) and eth0 (index 2). */
#pragma once

#include <sys/socket.h>

#define IF_NAMESIZE 16
#define IFNAMSIZ    IF_NAMESIZE

#define IFF_UP        0x01
#define IFF_BROADCAST 0x02
#define IFF_LOOPBACK  0x08
#define IFF_RUNNING   0x40

struct if_nameindex {
    unsigned if_index;
    char *if_name;
};

__BEGIN_DECLS
unsigned if_nametoindex(const char *name);
char *if_indextoname(unsigned index, char *name);
struct if_nameindex *if_nameindex(void);
void if_freenameindex(struct if_nameindex *list);
__END_DECLS
