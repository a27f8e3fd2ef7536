/* Cryptography of the enrolment exchange. */
#include "enrol_wire.h"

#include <base/mem.h>

static const char proof_salt[] = "shoal enrol proof 1", reply_salt[] = "shoal enrol reply 1";

void enrol_prepare(struct enrolment *e, const uint8_t *cluster_key)
{
    struct enrol_request *r = &e->request;
    memcpy(r->magic, "SHE1", sizeof r->magic);
    r->has_key = cluster_key != NULL;
    r->offers_inventory = 1;
    seal_x25519_public(e->secret, r->public_key);
    if (cluster_key)
        seal_hkdf(proof_salt, sizeof proof_salt - 1, cluster_key, SEAL_KEY_BYTES, r,
                  offsetof(struct enrol_request, proof), r->proof, sizeof r->proof);
}

bool enrol_open(const struct enrolment *e, struct enrol_reply *reply, size_t bytes)
{
    const size_t clear = sizeof reply->public_key, least = offsetof(struct enrol_reply, settings) + SEAL_TAG_BYTES;
    uint8_t shared[64] = {0}, key[SEAL_KEY_BYTES];
    if (bytes < least || bytes > sizeof *reply)
        return false;
    bool genuine =
        seal_x25519(e->secret, reply->public_key, shared) && seal_x25519(e->secret, e->server_key, shared + 32);
    seal_hkdf(reply_salt, sizeof reply_salt - 1, shared, sizeof shared, reply->public_key, clear, key, sizeof key);
    genuine = genuine && seal_decrypt(key, 0, &e->request, sizeof e->request, (uint8_t *)reply + clear,
                                      bytes - clear - SEAL_TAG_BYTES);
    reply->settings[bytes - least] = 0;
    seal_wipe(shared, sizeof shared);
    seal_wipe(key, sizeof key);
    return genuine;
}
