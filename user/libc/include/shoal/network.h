/* The network server that this program's sockets belong to. */
#pragma once

#include <abi/types.h>

/* Returns a new handle to the net service of the node that the program runs on. With SHOAL_NET=caller in the
 * environment it returns the one in the program's name space, which is its caller's. */
err_t shoal_network(handle_t *net_out);

struct member_identity; /* abi/members.h */

/* What this program's task is in a job whose tasks are saved together. E_NOT_FOUND: it is no member of one. */
err_t shoal_member(struct member_identity *identity_out);
/* The same, but at no cost for other programs: it relies on the variable SHOAL_MOVABLE. */
bool shoal_is_member(struct member_identity *identity_out);
