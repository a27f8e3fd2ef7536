/* All groups of accounts, with their members. */
#pragma once

#include <control/control.h>
#include <os/account_groups.h>

struct control_group {
    uint32_t id;
    char name[ACCOUNT_NAME_MAX + 1];
    char *members; /* their names with commas between them, as in /etc/group */
    size_t members_length;
    bool has_site_gid; /* only control_groups_read() reads it */
    uint32_t site_gid;
};

struct control_groups {
    struct control_group *at;
    size_t count;
};

/* In the order of their names. It needs a quorum. After an error the table is empty. */
err_t control_groups_read(struct control *c, struct control_groups *groups_out);
/* Those that have a member with an id up to `last`, from this node's copy of the keys. */
err_t control_groups_of_accounts(handle_t cluster, uint32_t last, struct control_groups *groups_out);
void control_groups_free(struct control_groups *groups);
void control_groups_json(const struct control_groups *groups, struct json *j);
