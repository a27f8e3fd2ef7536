/* Reads and deletes the stored notices. */
#include "queue.h"
#include "credentials/enrolment.h"

#include <idl/cluster.h>
#include <sched/mail.h>

/* This node's copy has every key that it has listed, unless that was deleted since. */
err_t queue_each(struct control *c, notice_visit *visit, void *context)
{
    uint8_t value[SHOAL_VALUE_MAX];
    struct shoal_keys keys;
    struct shoal_key key;
    err_t err = shoal_keys_begin(&keys, c->cluster, MAIL_QUEUE_PREFIX);
    while (!err) {
        err = shoal_keys_next(&keys, shoal_in_ms(CLUSTER_LIMIT_MS), &key);
        if (err)
            break;
        uint32_t bytes = 0;
        err = cluster_get_local(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), key.name, NULL, value, sizeof value, &bytes);
        if (!err || err == E_TOO_LONG)
            err = visit(key.name, value, err ? 0 : bytes, context);
        else if (err == E_NOT_FOUND)
            err = E_OK;
    }
    return enrolment_result(c, err == E_NOT_FOUND ? E_OK : err);
}

err_t removal_flush(struct removal *r)
{
    bool held;
    if (!r->count)
        return E_OK;
    r->count = 0;
    return enrolment_result(r->control,
                            shoal_txn_commit(&r->txn, r->control->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), &held, NULL));
}

err_t removal_add(struct removal *r, const char *key)
{
    if (!r->count)
        shoal_txn_begin(&r->txn);
    shoal_txn_delete(&r->txn, SHOAL_THEN, key);
    if (++r->count == TXN_STEPS_MAX)
        return removal_flush(r);
    return E_OK;
}
