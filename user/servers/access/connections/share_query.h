/* How an SSH server asks the listener whether its user may have another connection. The server writes the user id to
 * one pipe, and reads a bool from another. Without the pipes, the answer is yes. */
#pragma once

#include "admission.h"

#include <os/spawn.h>

struct share_query {
    int question[2], answer[2];
};

/* In the listener. The first gives the pipes to a server that is about to start. The second blocks until that server
 * has asked or ended, and closes them. */
void share_query_open(struct share_query *query, struct spawn *server);
void share_query_answer(struct share_query *query, struct ticket *ticket);

/* In the server. The first runs before it opens any file. The second blocks, and only its first call can refuse. */
void share_query_prepare(void);
bool share_query_ask(uint32_t user);
