/* Writes the keys of os/account_groups.h.
 *
 * 1. An account's list alone says which groups it is in.
 * 2. A transaction that adds a member also rewrites the group's id key. A deletion first removes all members, and then
 *    deletes that key only if it is unchanged. So no list names a deleted group, and a deletion can be repeated.
 * 3. The name key of a deleted group stays, so its id is never drawn again.
 * 4. A removal waits until each node has applied it, and then until the file servers' cached memberships have expired.
 *    A node that does not confirm it is named in a warning, and keeps the membership until it has applied the change.
 * 5. After that, the admin role takes over the former member's files in the group's store of images. */
#include "group_records.h"
#include "accounts.h"
#include "credentials/enrolment.h"
#include "site_records.h"

#include <abi/quotas.h>
#include <base/try.h>
#include <control/cluster.h>
#include <control/processes.h>
#include <errno.h>
#include <idl/process.h>
#include <images/store.h>
#include <os/account_groups.h>
#include <os/syscall.h>
#include <shoal/txn.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define NODE_MS       3000u /* for a node to confirm a change */
#define POLL_US       5000u
#define ID_TEXT_BYTES 11u

/* A key whose value is a list of groups. That of an id key has one. */
struct record {
    char key[GROUP_KEY_BYTES];
    char text[GROUP_LIST_BYTES + 1];
    uint64_t revision; /* 0: it is absent */
    struct group_list list;
};

static err_t result(struct control *c, err_t err)
{
    char text[CONTROL_TEXT_BYTES];
    if (err)
        return control_fail(c, err, "cannot change the group: %s", control_error_text(c->cluster, err, text));
    return E_OK;
}

static err_t read_record(struct control *c, const char *prefix, const char *subject, struct record *r)
{
    *r = (struct record){0};
    snprintf(r->key, sizeof r->key, "%s%s", prefix, subject);
    const err_t err =
        shoal_get(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), r->key, r->text, GROUP_LIST_BYTES, NULL, &r->revision);
    group_list_parse(r->text, strlen(r->text), &r->list);
    return result(c, err == E_NOT_FOUND ? E_OK : err);
}

static err_t find_group(struct control *c, const char *name, struct record *group)
{
    const err_t err = read_record(c, GROUP_ID_KEYS, name, group);
    if (!err && !group->list.count)
        return control_fail(c, E_NOT_FOUND, "there is no group '%s'; see `access group list`", name);
    return err;
}

static void require_unchanged(struct shoal_txn *txn, const struct record *r)
{
    if (r->revision)
        shoal_txn_if_revision(txn, r->key, r->revision);
    else
        shoal_txn_if_absent(txn, r->key);
}

static err_t commit(struct control *c, const struct shoal_txn *txn, bool *is_done_out)
{
    return result(c, shoal_txn_commit(txn, c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), is_done_out, NULL));
}

/* ---- members ---- */

static void put_list(struct shoal_txn *txn, const struct record *account, uint32_t left_out)
{
    char text[GROUP_LIST_BYTES + 1];
    size_t used = 0;
    for (uint32_t i = 0; i < account->list.count; i++)
        if (account->list.ids[i] != left_out)
            used += (size_t)snprintf(text + used, sizeof text - used, "%u ", account->list.ids[i]);
    if (used)
        shoal_txn_put(txn, SHOAL_THEN, account->key, text, used);
    else
        shoal_txn_delete(txn, SHOAL_THEN, account->key);
}

/* `user` is an account's id in decimal. */
static err_t leave(struct control *c, uint32_t group, const char *user)
{
    struct record account;
    struct shoal_txn txn;
    bool is_done = false;
    err_t err = E_OK;
    while (!err && !is_done) {
        err = read_record(c, GROUP_LIST_KEYS, user, &account);
        if (err || !group_list_has(&account.list, group))
            break;
        shoal_txn_begin(&txn);
        require_unchanged(&txn, &account);
        put_list(&txn, &account, group);
        err = commit(c, &txn, &is_done);
    }
    return err;
}

static err_t find_account(struct control *c, const char *name, char user_out[ID_TEXT_BYTES])
{
    uint32_t id;
    const err_t err = account_find(c, name, &id);
    snprintf(user_out, ID_TEXT_BYTES, "%u", id);
    if (err || id)
        return err;
    return control_fail(c, E_NOT_FOUND, "there is no account '%s'; see `access list`", name);
}

static err_t check_accounts(struct control *c, char *const *accounts)
{
    char user[ID_TEXT_BYTES];
    err_t err = E_OK;
    while (!err && *accounts)
        err = find_account(c, *accounts++, user);
    return err;
}

static err_t join(struct control *c, const char *name, const char *member)
{
    char user[ID_TEXT_BYTES];
    struct record group, account;
    struct shoal_txn txn;
    bool is_done = false;
    err_t err = find_account(c, member, user);
    while (!err && !is_done) {
        err = find_group(c, name, &group);
        if (!err)
            err = read_record(c, GROUP_LIST_KEYS, user, &account);
        if (err || group_list_has(&account.list, group.list.ids[0]))
            return err;
        if (account.list.count == ACCOUNT_GROUPS_MAX)
            return control_fail(c, E_CONFLICT, "%s is in %u groups, which is the limit", member, ACCOUNT_GROUPS_MAX);
        account.list.ids[account.list.count++] = group.list.ids[0];
        shoal_txn_begin(&txn);
        require_unchanged(&txn, &group);
        require_unchanged(&txn, &account);
        shoal_txn_put(&txn, SHOAL_THEN, group.key, group.text, strlen(group.text));
        put_list(&txn, &account, 0);
        err = commit(c, &txn, &is_done);
    }
    return err;
}

static err_t await_applied(struct control *c, uint32_t node, uint64_t index)
{
    struct system_info system;
    struct cluster_status status = {0};
    handle_t service;
    err_t err = control_process_service(c, node, &service);
    if (err)
        return err;
    const uint64_t deadline = shoal_in_ms(NODE_MS);
    for (;;) {
        err = process_machine(service, deadline, NULL, &system, sizeof system, NULL, &status, sizeof status, NULL);
        if (err || status.applied >= index || shoal_now_ns() >= deadline)
            break;
        usleep(POLL_US);
    }
    os_handle_close(service);
    return err || status.applied >= index ? err : E_TIMED_OUT;
}

struct confirmation {
    struct control_nodes nodes;
    uint64_t index;
    bool *is_missing; /* by row */
};

static err_t confirm(struct control *c, uint32_t row, void *context)
{
    const struct confirmation *all = context;
    const struct cluster_node *n = &all->nodes.rows[row];
    all->is_missing[row] =
        n->state != CLUSTER_NODE_REMOVED && (n->state != CLUSTER_NODE_UP || await_applied(c, n->node, all->index));
    return E_OK;
}

static void warn_of_missing(struct control *c, const struct confirmation *all)
{
    char text[CONTROL_TEXT_BYTES];
    struct node_set missing = {0};
    for (uint32_t row = 0; row < all->nodes.count; row++)
        if (all->is_missing[row])
            node_set_add(&missing, all->nodes.rows[row].node);
    if (control_nodes_are_many(all->nodes.count) && node_set_count(&missing) > 1) {
        control_warn(c, "warning: %s have not confirmed the change, which applies there once they catch up",
                     control_nodes_text(&missing, text));
        return;
    }
    EACH_NODE_OF (node, &missing)
        control_warn(c, "warning: node %u has not confirmed the change, which applies there once it catches up", node);
}

static err_t await_nodes(struct control *c, uint64_t index)
{
    struct confirmation all = {.index = index};
    err_t err = control_nodes_read(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), &all.nodes);
    if (!err) {
        all.is_missing = calloc(all.nodes.count + 1, sizeof *all.is_missing);
        if (!all.is_missing)
            err = E_NO_MEMORY;
    }
    if (!err) {
        (void)control_ask_each(c, all.nodes.count, confirm, &all);
        warn_of_missing(c, &all);
    }
    free(all.is_missing);
    free(all.nodes.rows);
    return err;
}

/* The linearizable read brings this node up to the change. */
static err_t await_servers(struct control *c, const char *name)
{
    struct cluster_status own = {0};
    struct record group;
    err_t err = read_record(c, GROUP_ID_KEYS, name, &group);
    if (!err)
        err = shoal_cluster_status(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), &own);
    if (!err)
        err = await_nodes(c, own.applied);
    if (err)
        return control_fail(c, err, "the change is stored, but the nodes cannot confirm it: %s", shoal_error_text(err));
    usleep(GROUP_CACHE_MS * 1000);
    return E_OK;
}

static err_t take_over_images(struct control *c, uint32_t group, const char *member)
{
    uint32_t user;
    const err_t err = account_find(c, member, &user);
    int error = 0;
    if (!err)
        error = image_store_take_over(group, user);
    if (error)
        control_warn(c, "warning: %s may still own images of the group, so repeat this command later: %s", member,
                     image_store_error(error));
    return err;
}

err_t group_add(struct control *c, const char *name, char *const *accounts)
{
    err_t err = check_accounts(c, accounts);
    while (!err && *accounts)
        err = join(c, name, *accounts++);
    return err;
}

err_t group_remove(struct control *c, const char *name, char *const *accounts)
{
    char user[ID_TEXT_BYTES];
    struct record group;
    err_t err = find_group(c, name, &group);
    if (!err)
        err = check_accounts(c, accounts);
    for (char *const *member = accounts; !err && *member; member++) {
        err = find_account(c, *member, user);
        if (err)
            break;
        err = leave(c, group.list.ids[0], user);
    }
    if (!err)
        err = await_servers(c, name);
    while (!err && *accounts)
        err = take_over_images(c, group.list.ids[0], *accounts++);
    return err;
}

/* ---- creating ---- */

static err_t may_create(struct control *c, const char *name)
{
    TRY(enrolment_set_name(c, name, &(struct identity){0}));
    if (account_name_is_reserved(name))
        return control_fail(c, E_INVALID,
                            "a group's name cannot be root, admin, user or a number, or begin with a dot");
    return enrolment_require_finalized(c);
}

/* Ends the comparisons of the transaction, and makes it give the name to the id. */
static err_t plan_name(struct control *c, const char *name, uint32_t id, struct shoal_txn *txn)
{
    char name_key[GROUP_KEY_BYTES];
    struct record group, account;
    TRY(read_record(c, GROUP_ID_KEYS, name, &group));
    TRY(read_record(c, ACCOUNT_ID_KEYS, name, &account));
    if (group.revision || account.revision)
        return control_fail(c, E_CONFLICT, "%s is already the name of %s", name,
                            group.revision ? "a group" : "an account");
    snprintf(name_key, sizeof name_key, GROUP_NAME_KEYS "%u", id);
    const char *digits = name_key + strlen(GROUP_NAME_KEYS);
    require_unchanged(txn, &group);
    require_unchanged(txn, &account);
    shoal_txn_put(txn, SHOAL_THEN, group.key, digits, strlen(digits));
    shoal_txn_put(txn, SHOAL_THEN, name_key, name, strlen(name));
    return E_OK;
}

static err_t draw_id(struct control *c, const char *name, uint32_t *id_out)
{
    char name_key[GROUP_KEY_BYTES];
    struct shoal_txn txn;
    bool is_done = false;
    err_t err = E_OK;
    while (!err && !is_done) {
        if (getentropy(id_out, sizeof *id_out) != 0)
            return control_fail(c, E_IO, "cannot draw a random id: %s", strerror(errno));
        *id_out = GROUP_ID_FIRST + *id_out % (GROUP_ID_LAST - GROUP_ID_FIRST + 1);
        snprintf(name_key, sizeof name_key, GROUP_NAME_KEYS "%u", *id_out);
        shoal_txn_begin(&txn);
        shoal_txn_if_absent(&txn, name_key);
        err = plan_name(c, name, *id_out, &txn);
        if (!err)
            err = commit(c, &txn, &is_done);
    }
    return err;
}

err_t group_create_bare(struct control *c, const char *name, uint32_t *id_out)
{
    TRY(may_create(c, name));
    return draw_id(c, name, id_out);
}

err_t group_rename(struct control *c, const char *old_name, const char *name)
{
    struct record old;
    struct shoal_txn txn;
    bool is_done = false;
    err_t err = may_create(c, name);
    while (!err && !is_done) {
        err = find_group(c, old_name, &old);
        if (err)
            break;
        shoal_txn_begin(&txn);
        require_unchanged(&txn, &old);
        TRY(plan_name(c, name, old.list.ids[0], &txn));
        shoal_txn_delete(&txn, SHOAL_THEN, old.key);
        err = commit(c, &txn, &is_done);
    }
    return err;
}

/* A directory that exists is never given to the group, because it may have the files of a deleted one. */
static err_t make_home(struct control *c, const char *name, uint32_t id)
{
    char path[sizeof GROUP_HOMES + 1 + ACCOUNT_NAME_MAX];
    snprintf(path, sizeof path, GROUP_HOMES "/%s", name);
    umask(022);
    const err_t err = account_make_directory(c, GROUP_HOMES, 0755, OWNER_ADMIN);
    if (!err && (mkdir(path, 0700) != 0 || chown(path, OWNER_ADMIN, id) != 0 || chmod(path, S_ISGID | 0770) != 0))
        return control_fail(c, E_IO, "cannot create %s: %s", path, strerror(errno));
    return err;
}

err_t group_create(struct control *c, const char *name, char *const *accounts)
{
    uint32_t id = 0;
    err_t err = may_create(c, name);
    if (!err)
        err = check_accounts(c, accounts);
    if (!err)
        err = draw_id(c, name, &id);
    if (!err && make_home(c, name, id))
        control_warn(c, "warning: the group gets no directory: %s", c->error);
    if (err)
        return err;
    return group_add(c, name, accounts);
}

/* ---- deleting ---- */

static err_t remove_everybody(struct control *c, uint32_t group)
{
    struct shoal_keys keys;
    struct shoal_key key;
    err_t err = shoal_keys_begin(&keys, c->cluster, GROUP_LIST_KEYS);
    while (!err) {
        err = shoal_keys_next(&keys, shoal_in_ms(CLUSTER_LIMIT_MS), &key);
        if (err)
            break;
        err = leave(c, group, key.name + strlen(GROUP_LIST_KEYS));
        if (err)
            return err;
    }
    return result(c, err == E_NOT_FOUND ? E_OK : err);
}

err_t group_delete(struct control *c, const char *name)
{
    char name_key[GROUP_KEY_BYTES];
    struct site_change site_id;
    struct record group;
    struct shoal_txn txn;
    bool is_done = false;
    err_t err = E_OK;
    while (!err && !is_done) {
        TRY(find_group(c, name, &group));
        TRY(remove_everybody(c, group.list.ids[0]));
        snprintf(name_key, sizeof name_key, GROUP_NAME_KEYS "%u", group.list.ids[0]);
        shoal_txn_begin(&txn);
        require_unchanged(&txn, &group);
        TRY(site_group_prepare_removal(c, group.list.ids[0], &txn, &site_id));
        site_change_remove(&site_id, &txn);
        shoal_txn_delete(&txn, SHOAL_THEN, group.key);
        shoal_txn_put(&txn, SHOAL_THEN, name_key, "", 0);
        for (uint32_t i = 0; i < QUOTA_RESOURCES; i++) { /* nobody could change them any more */
            char quota_key[GROUP_KEY_BYTES];
            snprintf(quota_key, sizeof quota_key, QUOTA_KEY_FORMAT, group.list.ids[0], quota_resource_name(i));
            shoal_txn_delete(&txn, SHOAL_THEN, quota_key);
        }
        err = commit(c, &txn, &is_done);
    }
    if (err)
        return err;
    return await_servers(c, name);
}
