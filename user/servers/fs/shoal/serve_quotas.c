/* quotas.msg. */
#include "shoal/server.h"

static err_t on_enforce(struct request *r, const struct quotas_enforce_in *in, struct quotas_enforce_out *out)
{
    if (!r->badge || badge_user(r->badge))
        return E_BAD_MESSAGE;
    badge_opener(r->badge)->is_limited = true;
    return E_OK;
}

const struct quotas_server quota_handlers = {.enforce = on_enforce};
