/* The two kinds of link between a member and its children, and what children.c does for both. */
#pragma once

#include "member.h"

#define BIT_WORK (1ull << 32) /* for children_notify() */

extern struct children {
    uint32_t count; /* 0 until the links are prepared */
    const struct children_hooks *hooks;
    handle_t notification;
} children;

struct link_kind {
    void (*prepare)(uint32_t count, char **program); /* it copies this process's variables and directory */
    void (*start)(void);
    void (*wake)(void); /* as children_wake() */
};
extern const struct link_kind served_links, saved_links;

/* ---- children.c; all without the lock ---- */

/* For an agent that this process starts itself. The handles stay the caller's. */
void children_prepare_launch(struct launch *l, const struct agent_site *site, char **program, handle_t down,
                             handle_t up);
/* False: the bytes break the protocol. */
bool children_receive(uint32_t index, const void *bytes, size_t count);
/* `of_start` is not E_OK: the child never ran. */
void children_note_end(uint32_t index, err_t of_start, const struct group_end *ended);
