/* The enrolment exchange with `make pxe-serve`; tools/shoalpxe/protocol.py is the other side.
 *
 * The machine sends a fresh X25519 public key. The server answers with a fresh key of its own and a message encrypted
 * under both Diffie-Hellman results: with that key, for forward secrecy, and with its long-term key (`enrol_key`),
 * which authenticates it. The operator approves the request, so only the sender of that request can decrypt. */
#pragma once

#include <seal/primitives.h>

#define ENROL_SETTINGS_MAX 1024u

struct enrol_request {
    char magic[4];
    uint8_t has_key, reserved, mac[6], uuid[16], public_key[32];
    uint8_t proof[16]; /* of the cluster key that the machine holds, over the fields above */
};

enum enrol_verdict { ENROL_WAIT = 1, ENROL_BOOT, ENROL_BOOT_WITH_KEY, ENROL_REJECTED };

struct enrol_reply {
    uint8_t public_key[32];
    uint8_t verdict, cluster_key[32];                   /* encrypted from here */
    char settings[ENROL_SETTINGS_MAX + SEAL_TAG_BYTES]; /* lines for this machine, then the tag */
};

struct enrolment {
    uint8_t secret[32], server_key[32];
    struct enrol_request request;
};

/* Completes the request, once secret, MAC address and UUID are set. `cluster_key` may be NULL. */
void enrol_prepare(struct enrolment *e, const uint8_t *cluster_key);
/* Decrypts a reply in place and terminates its settings. False: it is not the server's answer to this request. */
bool enrol_open(const struct enrolment *e, struct enrol_reply *reply, size_t bytes);
