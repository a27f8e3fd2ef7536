/* A node without a quorum reads only values of up to SHOAL_VALUE_MAX bytes, so a longer text is stored in parts.
 *
 *   head   SECRET_TLS_CUSTOM has the text itself if it fits, otherwise "parts COUNT DIGEST"
 *   part   PART_PREFIX "DIGEST/NUMBER", from 0. DIGEST is the SHA-256 of the whole text, in hex
 *
 * 1. A head is written after its parts, and only if they are all still there.
 * 2. A part is deleted only while the head is one that does not name it.
 * 3. So a reader that misses a part has an old head, and starts again.
 *
 * The parts sort before the head, so `restore` follows the first rule too. */
#include "installed.h"
#include "enrolment.h"

#include <base/compare.h>
#include <idl/cluster.h>
#include <shoal/txn.h>
#include <stdlib.h>
#include <string.h>

#define PART_PREFIX ACCESS_PREFIX "tls-chain/"
#define HEAD_WORD   "parts "
#define PARTS_MAX   ((INSTALLED_BYTES_MAX + SHOAL_VALUE_MAX - 1) / SHOAL_VALUE_MAX)
#define ATTEMPTS    3u

struct head {
    unsigned count;
    char digest[DIGEST_TEXT_BYTES];
};

/* Fails if the value is the text itself. */
static bool head_parse(const char *value, struct head *head)
{
    return sscanf(value, HEAD_WORD "%u %64[0-9a-f]", &head->count, head->digest) == 2 && head->count <= PARTS_MAX &&
           strlen(head->digest) == DIGEST_TEXT_BYTES - 1;
}

static const char *part_key(const struct head *head, unsigned number, char key[SHOAL_KEY_MAX + 1])
{
    snprintf(key, SHOAL_KEY_MAX + 1, PART_PREFIX "%s/%02u", head->digest, number);
    return key;
}

/* E_CONFLICT: a part is missing or damaged. */
static err_t read_parts(const struct head *head, char **text_out)
{
    char key[SHOAL_KEY_MAX + 1], digest[DIGEST_TEXT_BYTES];
    char *text = calloc(1, (size_t)head->count * SHOAL_VALUE_MAX + 1);
    err_t err = text ? E_OK : E_NO_MEMORY;
    for (unsigned i = 0; !err && i < head->count; i++)
        err = secret_read(part_key(head, i, key), text + strlen(text));
    if (!err && !text_digest(text, digest))
        err = E_NO_MEMORY;
    if (err == E_NOT_FOUND || (!err && strcmp(digest, head->digest) != 0))
        err = E_CONFLICT;
    if (err)
        free(text);
    else
        *text_out = text;
    return err;
}

err_t installed_read(char **text_out)
{
    char value[SECRET_BYTES];
    struct head head;
    err_t err = E_CONFLICT;
    for (unsigned i = 0; err == E_CONFLICT && i < ATTEMPTS; i++) {
        err = secret_read(SECRET_TLS_CUSTOM, value);
        if (err)
            return err == E_NOT_DELIVERED ? E_NOT_FOUND : err;
        if (!head_parse(value, &head)) {
            *text_out = strdup(value);
            return *text_out ? E_OK : E_NO_MEMORY;
        }
        err = read_parts(&head, text_out);
    }
    return err;
}

/* If the head changes meanwhile, its writer removes the rest. */
static err_t remove_unused_parts(handle_t cluster)
{
    char value[SECRET_BYTES] = "";
    struct shoal_keys keys;
    struct shoal_key key;
    struct shoal_txn txn;
    struct head head;
    uint64_t revision = SHOAL_ABSENT;
    err_t err =
        cluster_get(cluster, shoal_in_ms(CLUSTER_LIMIT_MS), SECRET_TLS_CUSTOM, &revision, value, SHOAL_VALUE_MAX, NULL);
    if (err && err != E_NOT_FOUND)
        return err;
    const bool has_parts = head_parse(value, &head);
    err = shoal_keys_begin(&keys, cluster, PART_PREFIX);
    for (bool held = true; !err && held;) {
        err = shoal_keys_next(&keys, shoal_in_ms(CLUSTER_LIMIT_MS), &key);
        if (err || (has_parts && strstr(key.name, head.digest)))
            continue;
        shoal_txn_begin(&txn);
        if (revision == SHOAL_ABSENT)
            shoal_txn_if_absent(&txn, SECRET_TLS_CUSTOM);
        else
            shoal_txn_if_revision(&txn, SECRET_TLS_CUSTOM, revision);
        shoal_txn_delete(&txn, SHOAL_THEN, key.name);
        err = shoal_txn_commit(&txn, cluster, shoal_in_ms(CLUSTER_LIMIT_MS), &held, NULL);
    }
    return err == E_NOT_FOUND ? E_OK : err;
}

static err_t store_parts(struct control *c, const char *text, size_t bytes)
{
    char key[SHOAL_KEY_MAX + 1], value[sizeof HEAD_WORD + 12 + DIGEST_TEXT_BYTES];
    struct head head = {.count = (unsigned)((bytes + SHOAL_VALUE_MAX - 1) / SHOAL_VALUE_MAX)};
    struct shoal_txn txn;
    bool held = false;
    err_t err = text_digest(text, head.digest) ? E_OK : E_NO_MEMORY;
    shoal_txn_begin(&txn);
    for (unsigned i = 0; !err && i < head.count; i++) {
        const size_t at = (size_t)i * SHOAL_VALUE_MAX;
        uint64_t revision = SHOAL_ABSENT;
        err = shoal_put(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), part_key(&head, i, key), text + at,
                        smaller(bytes - at, SHOAL_VALUE_MAX), SHOAL_ANY_REVISION, &revision);
        shoal_txn_if_revision(&txn, key, revision);
    }
    if (err)
        return enrolment_result(c, err);
    snprintf(value, sizeof value, HEAD_WORD "%u %s", head.count, head.digest);
    shoal_txn_put(&txn, SHOAL_THEN, SECRET_TLS_CUSTOM, value, strlen(value));
    err = shoal_txn_commit(&txn, c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), &held, NULL);
    if (!err && !held)
        return control_fail(c, E_CONFLICT, "another command is changing the certificate; try again");
    return enrolment_result(c, err);
}

err_t installed_store(struct control *c, const char *text)
{
    const size_t bytes = strlen(text);
    err_t err;
    if (bytes > INSTALLED_BYTES_MAX)
        return control_fail(c, E_INVALID, "the key and the certificates have %zu bytes, and the limit is %u", bytes,
                            INSTALLED_BYTES_MAX);
    if (bytes <= SHOAL_VALUE_MAX) {
        err = enrolment_result(c, shoal_put(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), SECRET_TLS_CUSTOM, text, bytes,
                                            SHOAL_ANY_REVISION, NULL));
    } else {
        err = enrolment_require_finalized(c);
        if (!err)
            err = store_parts(c, text, bytes);
    }
    if (err != E_NOT_DELIVERED)
        (void)remove_unused_parts(c->cluster); /* the next change tries again */
    return err;
}

err_t installed_remove(struct control *c)
{
    const err_t err = shoal_delete(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), SECRET_TLS_CUSTOM, SHOAL_ANY_REVISION);
    return enrolment_result(c, err && err != E_NOT_FOUND ? err : remove_unused_parts(c->cluster));
}
