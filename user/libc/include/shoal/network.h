/* The network server that this program's sockets belong to. */
#pragma once

#include <abi/types.h>

/* Returns a new handle to the net service of the node that the program runs on. With SHOAL_NET=caller in the
 * environment it returns the one in the program's name space, which is its caller's. */
err_t shoal_network(handle_t *net_out);
