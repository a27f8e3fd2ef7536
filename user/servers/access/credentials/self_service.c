/* Checks and carries out an account's request. Only the user id is trusted. */
#include "self_service.h"

#include <base/assert.h>
#include <os/account.h>
#include <string.h>

struct page {
    const struct identity *who;
    uint32_t to_skip;
    struct self_answer *answer;
};

static void add_to_page(const struct identity *owner, const char *credential, void *context)
{
    struct page *p = context;
    if (owner->account != p->who->account)
        return;
    if (p->to_skip)
        p->to_skip--;
    else if (p->answer->count < SELF_PAGE)
        strlcpy(p->answer->texts[p->answer->count++], credential, DIGEST_TEXT_BYTES);
}

static err_t check(struct control *c, const struct self_request *r, struct identity *who)
{
    if (r->action >= SELF_ACTIONS || !memchr(r->name, 0, sizeof r->name) || !memchr(r->argument, 0, sizeof r->argument))
        return control_fail(c, E_INVALID, "invalid request");
    if (os_account_name(c->cluster, who->account, who->name))
        return control_fail(c, E_NOT_DELIVERED, "this node cannot read the account's name; try again");
    if (r->role != ROLE_ACCOUNT || strcmp(r->name, who->name) != 0)
        return control_fail(c, E_NO_RIGHT, "you are the account %s; another name or role needs the admin role",
                            who->name);
    return enrolment_begin(c);
}

static err_t carry_out(struct control *c, const struct self_request *r, const struct identity *who,
                       struct self_answer *a)
{
    switch (r->action) {
    case SELF_LIST:
        return enrolment_each(c, who, add_to_page, &(struct page){who, r->skipped, a});
    case SELF_ADD_KEY:
        return enrolment_add_key(c, who, r->argument, a->texts[0]);
    case SELF_ADD_TOKEN:
        return enrolment_add_token(c, who, a->texts[0]);
    case SELF_ADD_LINK:
        return enrolment_add_link(c, who, a->texts[0]);
    default:
        return enrolment_revoke(c, who, r->argument);
    }
}

void self_service_answer(handle_t cluster, uint32_t account, const struct self_request *request,
                         struct self_answer *answer_out)
{
    struct identity who = {.role = ROLE_ACCOUNT, .account = account, .is_self_service = true};
    struct control c;
    ASSERT(user_is_account(account));
    memset(answer_out, 0, sizeof *answer_out);
    control_open(&c, cluster, DEADLINE_NEVER);
    err_t err = check(&c, request, &who);
    if (!err)
        err = carry_out(&c, request, &who, answer_out);
    answer_out->err = err;
    if (err)
        strlcpy(answer_out->error, c.error, sizeof answer_out->error);
    control_close(&c);
}
