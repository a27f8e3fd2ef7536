/* What registers hold, and atomic changes to several of them; record.c has the protocol. All but record_type and
 * transaction_drop_spare block. */
#pragma once

#include "quorum/register.h"

struct record_write {
    struct value *expected;
    struct buffer *payload; /* NULL deletes */
};

struct transactions {
    struct value *spare;  /* a pending record that no intent names */
    uint64_t spare_until; /* after which another server may have aborted it */
    struct array staged;  /* struct record_write: the commits that go with the next change */
};

/* RECORD_NONE also for an unknown version. */
uint32_t record_type(const struct value *value);
/* The payload, or an intent's new one. Does not block. */
struct slice record_if_committed(const struct value *value);
/* As register_read, but never returns an intent. */
err_t record_read(struct fs *fs, uint64_t id, struct value **value);
/* The same for an operation that may change the register next. If the read has to queue, the operation keeps the place.
 */
err_t record_read_queued(struct fs *fs, uint64_t id, struct queue_places *places, struct value **value);
/* Afterwards other servers meet no intent of an earlier transaction in the register. */
err_t record_remove_intent(struct fs *fs, uint64_t id);
/* As register_swap, for a register that transactions change. `creation` is NULL, or a first write for the same step. */
err_t record_swap(struct fs *fs, struct swap change, struct swap *creation, struct value **result);
/* Must succeed before such a register's value is replaced in any other way. */
err_t record_settle(struct fs *fs, const struct value *value);
/* Makes all writes, or none (E_CONFLICT). Needs reserved ids. */
err_t records_swap(struct fs *fs, struct slice writes, struct conditions conditions);
/* For a record that was made for a later transaction: true, and no transaction will use it, unless one already has. */
bool transaction_drop_spare(struct fs *fs, uint64_t id);
/* Finishes or aborts a transaction whose server may have died. */
err_t transaction_recover(struct fs *fs, uint64_t id);
/* Replaces the intents of successful transactions, whose records may then be deleted. */
err_t transactions_finish(struct fs *fs, struct slice transactions);
