/* Who uses how much of /data. */
#pragma once

#include <abi/quotas.h>
#include <control/control.h>

/* `account` is the name of the account or group. It is NULL for a role, and for an id without a name. */
typedef void control_space_visitor(const struct quota_usage *row, const char *account, void *context);

/* Visits each owner of files, or each group that has some. E_NOT_DELIVERED also if the stores are still counting. */
err_t control_space_each(struct control *c, bool of_groups, control_space_visitor *visit, void *context);
/* A visitor for a struct json. */
void control_space_json(const struct quota_usage *row, const char *account, void *json);
const char *control_space_role_text(uint32_t user);
