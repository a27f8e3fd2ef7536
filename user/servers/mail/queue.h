/* The stored notices of <sched/mail.h>. All functions block. */
#pragma once

#include <control/control.h>
#include <shoal/txn.h>

typedef err_t notice_visit(const char *key, const void *value, uint32_t bytes, void *context);
/* Visits the queue in key order, until the first error. */
err_t queue_each(struct control *c, notice_visit *visit, void *context);

/* Deletes notices, a transaction at a time. It begins as {.control = ...}, and ends with removal_flush(). */
struct removal {
    struct control *control;
    uint32_t count;
    struct shoal_txn txn;
};
err_t removal_add(struct removal *r, const char *key);
err_t removal_flush(struct removal *r);
