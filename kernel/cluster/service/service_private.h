/* What the operations of abi/idl/cluster.msg share: a rule for each, and how an answer is made. */
#pragma once

#include <abi/cluster.h>
#include <abi/roles.h>
#include <idl/cluster_codec.h>

#include "../cluster.h"
#include <node/text.h>

#define ROWS_MAX 3900u

/* What is done for one operation, as its request goes through its phases. What it never comes to is NULL. */
struct service_op {
    void (*begin)(struct request *r);                        /* it is new: answer it, or give it another phase */
    void (*read)(struct request *r, const struct tables *t); /* it may read now */
    void (*finish)(struct request *r,
                   const struct tables_result *result); /* applied without an error. NULL: no results */
    void (*refused)(struct request *r);                 /* its proposal had an error; that is answered afterwards */
    void (*recheck)(struct request *r);                 /* in each round, while it is PHASE_WAITING */
};

/* Asks for leave to read; `begin` of the operations that only read. */
void service_ask_read(struct request *r);
/* False: it could not be proposed, and the request is answered. */
bool service_propose(struct request *r, struct tables_op *op);
const char *service_refused_share(const struct request *r); /* of its process's last proposal; NULL: none */

/* Copies into the memory that the caller lent. */
err_t service_lend(struct request *r, uint64_t offset, struct tables_text bytes);

/* service_names.c */
void service_found(struct request *r); /* PHASE_FOUND */
/* Answers with the endpoint that a node offers under a name. */
void service_find_offer(struct request *r, uint32_t node, const char *name);

extern uint8_t service_rows[ROWS_MAX]; /* rows being gathered for an answer */

/* A text that ends with 0 and fills the room; what does not fit is left out. */
void service_copy_text(char *to, size_t room, const char *from, uint32_t bytes);

static inline struct tables_text text_of(const char *at, uint32_t bytes)
{
    return (struct tables_text){at, bytes};
}

/* Declares `in` and decodes it; answers a request that is malformed, and returns. */
#define DECODE(op, r)                                                                                                  \
    struct cluster_##op##_in in;                                                                                       \
    err_t decoded_ = cluster_##op##_in_decode(&(r)->in, &in);                                                          \
    if (decoded_ != E_OK) {                                                                                            \
        cluster_answer(r, decoded_, NULL);                                                                             \
        return;                                                                                                        \
    }

struct answer service_answer_begin(void);

/* Encodes with the generated encoder and answers. */
#define ANSWER(r, op, ...)                                                                                             \
    do {                                                                                                               \
        struct answer a_ = service_answer_begin();                                                                     \
        a_.msg.handles = a_.handles;                                                                                   \
        const struct cluster_##op##_out out_ = {__VA_ARGS__};                                                          \
        cluster_answer(r, cluster_##op##_out_encode(&out_, &a_.msg), &a_);                                             \
    } while (0)

/* The same with a handle. False: it did not reach the caller. */
#define ANSWER_HANDLE(r, op, ref, ...)                                                                                 \
    ({                                                                                                                 \
        struct answer a_ = service_answer_begin();                                                                     \
        a_.msg.handles = a_.handles;                                                                                   \
        a_.refs[0] = ref;                                                                                              \
        const struct cluster_##op##_out out_ = {__VA_ARGS__};                                                          \
        cluster_answer(r, cluster_##op##_out_encode(&out_, &a_.msg), &a_);                                             \
    })
