/* Permissions of handles to the cluster service: narrowing, and the one check before any operation runs. */
#include "permissions.h"

#include <abi/roles.h>
#include <abi/system_keys.h>
#include <base/mem.h>
#include <base/transaction.h>
#include <idl/cluster_codec.h>

#define CLUSTER_CLASS(name, bit, word, text) | 1u << (bit)
_Static_assert((0u
#include "../../../abi/cluster_classes.def"
                ) == CLUSTER_MAY_ALL,
               "every class is among all");
#undef CLUSTER_CLASS
_Static_assert(CLUSTER_NARROW_PREFIX_MAX == CLUSTER_PREFIX_MAX && CLUSTER_PERMISSIONS_PREFIX_MAX == CLUSTER_PREFIX_MAX,
               "one length of prefixes");
_Static_assert(CLASS_ADMIN == CLUSTER_MAY_ADMIN && !(ACCOUNT_BITS & CLUSTER_MAY_ALL), "abi/roles.h");

const struct permissions permissions_all = {.classes = CLUSTER_MAY_ALL};

#define HAS_PREFIX(name, bytes, prefix) ((bytes) >= sizeof(prefix) - 1 && memcmp(name, prefix, sizeof(prefix) - 1) == 0)

static bool is_another_users(const struct permissions *p, const char *name, uint32_t bytes)
{
    for (uint32_t at = 0; at < bytes && !(p->classes & (CLUSTER_MAY_ADMIN | CLUSTER_MAY_SERVE)); at++) {
        if (name[at] != '.' || !HAS_PREFIX(name + at, bytes - at, PRIVATE_KEY_MARK))
            continue;
        uint32_t end = at + sizeof(PRIVATE_KEY_MARK) - 1, user = 0;
        for (; end < bytes && name[end] >= '0' && name[end] <= '9'; end++)
            user = user * 10 + (uint32_t)(name[end] - '0');
        if (end < bytes && name[end] == '/' && user != cluster_user(p->classes))
            return true;
    }
    return false;
}

static struct name_rule rules[NAME_RULES_MAX];
static uint32_t rule_count;

err_t permissions_set_rules(const struct name_rule *given, uint32_t count)
{
    if (rule_count)
        return E_EXISTS;
    for (const struct name_rule *r = given; r < given + count; r++)
        if (r->space > NAME_SPACE_OFFERS || r->name[sizeof r->name - 1] || r->substitute[sizeof r->substitute - 1])
            return E_INVALID;
    memcpy(rules, given, count * sizeof *given);
    rule_count = count;
    return E_OK;
}

static const struct name_rule *find_rule(const struct permissions *p, enum name_space space, const char *name,
                                         uint32_t bytes)
{
    for (const struct name_rule *r = rules; r < rules + rule_count; r++) {
        if (r->space != space || p->classes & r->exempt_classes || (r->accounts_only && !cluster_account(p->classes)))
            continue;
        uint32_t same = 0;
        while (same < bytes && r->name[same] && r->name[same] == name[same])
            same++;
        if (!r->name[same] && (!r->exact || same == bytes))
            return r;
    }
    return NULL;
}

const char *permissions_offer(const struct permissions *p, const char *name)
{
    const struct name_rule *r = find_rule(p, NAME_SPACE_OFFERS, name, (uint32_t)strlen(name));
    if (!r)
        return name;
    return r->substitute[0] ? r->substitute : NULL;
}

bool permissions_cover(const struct permissions *p, const char *name, uint32_t bytes)
{
    if (find_rule(p, NAME_SPACE_KEYS, name, bytes) || is_another_users(p, name, bytes))
        return false;
    return bytes >= p->prefix_bytes && memcmp(name, p->prefix, p->prefix_bytes) == 0;
}

bool permissions_equal(const struct permissions *a, const struct permissions *b)
{
    return memcmp(a, b, sizeof(*a)) == 0;
}

err_t permissions_narrow(const struct permissions *own, uint32_t classes, const char *prefix, uint32_t prefix_bytes,
                         struct permissions *out)
{
    const uint32_t privileges = CLUSTER_MAY_ADMIN | CLUSTER_MAY_KEY | CLUSTER_MAY_SERVE;
    uint32_t account = cluster_account(classes);
    /* A handle never loses its account, and only an admin can give it one. */
    struct permissions narrowed = {.classes = classes | (own->classes & ACCOUNT_BITS), .prefix_bytes = prefix_bytes};
    classes &= ~ACCOUNT_BITS;
    if (classes & ~CLUSTER_MAY_ALL || prefix_bytes > CLUSTER_PREFIX_MAX ||
        (account && (!user_is_account(account) || classes & privileges)))
        return E_INVALID;
    if (account && account != cluster_account(own->classes) && !(own->classes & CLUSTER_MAY_ADMIN))
        return E_NO_RIGHT;
    for (uint32_t i = 0; i < prefix_bytes; i++) {
        if (!prefix[i])
            return E_INVALID;
        narrowed.prefix[i] = prefix[i];
    }
    if (classes & ~own->classes || !permissions_cover(own, prefix, prefix_bytes))
        return E_NO_RIGHT;
    *out = narrowed;
    return E_OK;
}

static err_t has(const struct permissions *p, uint32_t classes)
{
    return classes & ~p->classes ? E_NO_RIGHT : E_OK;
}

/* `classes`: those that the operation needs. */
static bool may_use(const struct permissions *p, uint32_t classes, const char *name, uint32_t bytes)
{
    bool changes = classes & (CLUSTER_MAY_WRITE | CLUSTER_MAY_LOCKS);
    if (changes && is_system_key(name, bytes) && !(p->classes & (CLUSTER_MAY_SERVE | CLUSTER_MAY_ADMIN)))
        return false;
    return permissions_cover(p, name, bytes);
}

static err_t covers_steps(const struct permissions *p, const void *steps, uint32_t bytes)
{
    struct txn_reader r = {steps, bytes, false};
    struct txn_view step;
    while (txn_next(&r, &step)) {
        if (!may_use(p, step.head.section == TXN_IF ? CLUSTER_MAY_READ : CLUSTER_MAY_WRITE, step.name,
                     step.head.name_bytes))
            return E_NO_RIGHT;
    }
    return r.failed ? E_BAD_MESSAGE : E_OK;
}

err_t permissions_check(const struct permissions *p, uint32_t op, const struct msg *m)
{
    switch ((enum cluster_ops)op) {
#define NEEDS(op, OP, classes)                                                                                         \
    case CLUSTER_OP_##OP:                                                                                              \
        return has(p, classes);
#define NEEDS_ALSO(op, OP, classes, verdict)                                                                           \
    case CLUSTER_OP_##OP: {                                                                                            \
        struct cluster_##op##_in in;                                                                                   \
        err_t err = has(p, classes);                                                                                   \
        if (err == E_OK)                                                                                               \
            err = cluster_##op##_in_decode(m, &in);                                                                    \
        return err ? err : (verdict);                                                                                  \
    }
#define NEEDS_NAME(op, OP, classes, field)                                                                             \
    NEEDS_ALSO(op, OP, classes, may_use(p, classes, in.field, in.field##_length) ? E_OK : E_NO_RIGHT)
#define NEEDS_STEPS(op, OP, classes, field) NEEDS_ALSO(op, OP, classes, covers_steps(p, in.field, in.field##_length))
#include "permissions.def"
#undef NEEDS_ALSO
#undef NEEDS_STEPS
#undef NEEDS
#undef NEEDS_NAME
    }
    return E_BAD_SYSCALL;
}
