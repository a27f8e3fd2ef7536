/* The cluster's key by hand: how it stands, changing it, giving it to this node. */
#include <abi/encryption.h>
#include <seal/primitives.h>

#include "service_private.h"

#define TEXT_MAX 2000u

static void answer_words(struct request *r, bool refused, const char *words)
{
    ANSWER(r, key, .refused = refused, .text = (const uint8_t *)words, .text_length = (uint32_t)strlen(words));
}

static void answer_state(struct request *r)
{
    size_t used = node_keys_text(cluster.node, (char *)service_rows, TEXT_MAX, &(struct cluster_key_change){0});
    ANSWER(r, key, .refused = false, .text = service_rows, .text_length = (uint32_t)used);
}

static void offer_decided(struct request *r)
{
    if (r->offers)
        node_keys_offer_decided(cluster.node);
}

static void finish_key(struct request *r, const struct tables_result *result)
{
    offer_decided(r);
    answer_state(r);
}

static bool propose(struct request *r, uint64_t action, uint64_t id, uint64_t from, uint64_t leaked)
{
    struct tables_op op = {.kind = TABLES_CLUSTER_KEY, .cluster_key = {action, id, from, leaked}};
    return service_propose(r, &op);
}

static void change(struct request *r, const uint8_t key[NODE_KEY_BYTES], bool leaked)
{
    const struct tables *t = node_tables(cluster.node);
    uint64_t id;
    err_t err = E_NOT_DELIVERED;
    if (t) /* what was offered for a change in progress stays */
        err = tables_cluster_key(t)->next_id ? E_BUSY : node_keys_offer(cluster.node, key, &id);
    r->offers = err == E_OK;
    if (err)
        cluster_answer(r, err, NULL);
    else if (!propose(r, TABLES_KEY_BEGIN, id, node_keys_now(cluster.node), leaked))
        node_keys_offer_decided(cluster.node);
}

static void end(struct request *r, uint64_t action)
{
    const struct tables *t = node_tables(cluster.node);
    struct tables_op drop;
    bool majority = node_keys_drop_now(cluster.node, &drop);
    if (!t || !tables_cluster_key(t)->next_id)
        answer_words(r, true, "no key change is in progress\n");
    else if (action == TABLES_KEY_DROP_NOW && !majority)
        answer_words(r, true,
                     "fewer than half of the voters have the new key; dropping the old one would lose the quorum\n");
    else if (action == TABLES_KEY_DROP_NOW)
        service_propose(r, &drop);
    else
        propose(r, action, tables_cluster_key(t)->next_id, 0, 0);
}

static void enter(struct request *r, const uint8_t secret[NODE_KEY_BYTES])
{
    if (!cluster.node) {
        bool taken = cluster_take_key(secret);
        answer_words(r, !taken,
                     taken ? "key accepted; `status` shows the node's progress\n"
                           : "this node needs no key, or there is no cluster for it: see `status`\n");
        return;
    }
    err_t err = node_keys_enter(cluster.node, secret);
    if (!err)
        answer_state(r);
    else
        answer_words(r, true,
                     err == E_EXISTS ? "this node already has that key\n"
                     : err == E_FULL ? "this node has two keys already: `key` shows them\n"
                                     : "that is neither the cluster key nor its replacement\n");
}

static void show(struct request *r)
{
    uint8_t key[NODE_KEY_BYTES];
    char *hex = (char *)service_rows;
    if (!node_keys_newest(cluster.node, key)) {
        answer_words(r, true, "this node has no key\n");
        return;
    }
    for (uint32_t i = 0; i < NODE_KEY_BYTES; i++)
        base_format(hex + 2 * i, 3, "%02x", key[i]);
    seal_wipe(key, sizeof(key));
    ANSWER(r, key, .refused = false, .text = service_rows, .text_length = 2 * NODE_KEY_BYTES);
    seal_wipe(service_rows, 2 * NODE_KEY_BYTES);
    seal_wipe(cluster.answer_bytes, 2 * NODE_KEY_BYTES);
}

static void act(struct request *r, uint32_t what, const uint8_t secret[NODE_KEY_BYTES])
{
    struct cluster_key_change key_change;
    switch (what) {
    case CLUSTER_KEY_LOOK:
        answer_state(r);
        break;
    case CLUSTER_KEY_CHANGE:
        node_keys_text(cluster.node, (char *)service_rows, TEXT_MAX, &key_change);
        ANSWER(r, key, .refused = false, .text = &key_change, .text_length = sizeof key_change);
        break;
    case CLUSTER_KEY_ROTATE:
    case CLUSTER_KEY_LEAKED:
        change(r, secret, what == CLUSTER_KEY_LEAKED);
        break;
    case CLUSTER_KEY_ENTER:
        enter(r, secret);
        break;
    case CLUSTER_KEY_SHOW:
        show(r);
        break;
    default:
        end(r, what == CLUSTER_KEY_DROP ? TABLES_KEY_DROP_NOW : TABLES_KEY_CANCEL);
    }
}

static void begin_key(struct request *r)
{
    uint8_t secret[NODE_KEY_BYTES] = {0};
    DECODE(key, r)
    bool given = in.act == CLUSTER_KEY_ROTATE || in.act == CLUSTER_KEY_LEAKED || in.act == CLUSTER_KEY_ENTER;
    if (in.act > CLUSTER_KEY_CHANGE || in.secret_length != (given ? NODE_KEY_BYTES : 0)) {
        cluster_answer(r, E_INVALID, NULL);
        return;
    }
    if (given)
        memcpy(secret, in.secret, NODE_KEY_BYTES);
    seal_wipe(r->bytes, TAG_BYTES(r->in.tag));
    if (!cluster.node && in.act != CLUSTER_KEY_ENTER)
        cluster_answer(r, E_NOT_DELIVERED, NULL);
    else
        act(r, in.act, secret);
    seal_wipe(secret, sizeof(secret));
}

const struct service_op service_key_op = {.begin = begin_key, .finish = finish_key, .refused = offer_decided};

static void begin_derive_key(struct request *r)
{
    uint8_t secret[NODE_KEY_BYTES];
    DECODE(derive_key, r)
    uint64_t id = in.key_id || !cluster.node ? in.key_id : node_keys_now(cluster.node);
    if (!cluster.node || !node_keys_derive(cluster.node, id, in.purpose, secret)) {
        cluster_answer(r, E_NOT_FOUND, NULL);
        return;
    }
    ANSWER(r, derive_key, .used_id = id, .secret = secret, .secret_length = NODE_KEY_BYTES);
    seal_wipe(secret, sizeof(secret));
    seal_wipe(cluster.answer_bytes, sizeof(uint64_t) + NODE_KEY_BYTES);
}

const struct service_op service_derive_key_op = {.begin = begin_derive_key};

static void begin_disk_keys(struct request *r)
{
    struct disk_keys keys;
    DECODE(disk_keys, r)
    if (!cluster.node) {
        cluster_answer(r, E_NOT_DELIVERED, NULL);
        return;
    }
    node_keys_for_disks(cluster.node, in.on_disks, &keys);
    ANSWER(r, disk_keys, .keys = (const uint8_t *)&keys, .keys_length = sizeof(keys));
    seal_wipe(&keys, sizeof(keys));
    seal_wipe(cluster.answer_bytes, sizeof(keys));
}

const struct service_op service_disk_keys_op = {.begin = begin_disk_keys};
