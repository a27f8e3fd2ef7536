/* A log disk that came from another machine. */
#pragma once

#include <node/node.h>
#include <node/text.h>

struct moved { /* the log on the disk, which is another machine's */
    uint64_t node_id[2], log_id[2];
    uint32_t number;
    bool alone;
    bool taken; /* it is to be this machine's now */
};

void node_moved_found(struct node *n);                       /* n->moved is on the disk */
err_t node_moved(struct node *n, bool acts, struct text *t); /* as node_recover(), by hand too */
bool node_id_is_own(const struct node *n); /* it was made for this machine, and did not come with a log */
void node_id_leave(struct node *n);        /* to the namesake: this machine takes another of its own */
