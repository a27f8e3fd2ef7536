/* The enrolment exchange with `make pxe-serve`; tools/shoalpxe/protocol.py is the other side.
 *
 * The machine sends a fresh X25519 public key. The server answers with a fresh key of its own and a message encrypted
 * under both Diffie-Hellman results: with that key, for forward secrecy, and with its long-term key (`enrol_key`),
 * which authenticates it. The operator approves the request, so only the sender of that request can decrypt.
 *
 * If the request offers an inventory, the server may ask for it with ENROL_WAIT and the settings ENROL_SEND_INVENTORY.
 * Releases up to 0.5 neither offer nor ask. An inventory and a notice of missing entropy are not authenticated, and the
 * server acknowledges each with one byte. */
#pragma once

#include <seal/primitives.h>

#define ENROL_SETTINGS_MAX   1024u
#define ENROL_DEVICES_MAX    64u
#define ENROL_SEND_INVENTORY "inventory"

struct enrol_request {
    char magic[4];
    uint8_t has_key, offers_inventory, mac[6], uuid[16], public_key[32];
    uint8_t proof[16]; /* of the cluster key that the machine holds, over the fields above */
};

enum enrol_verdict { ENROL_WAIT = 1, ENROL_BOOT, ENROL_BOOT_WITH_KEY, ENROL_REJECTED };

struct enrol_reply {
    uint8_t public_key[32];
    uint8_t verdict, cluster_key[32];                   /* encrypted from here */
    char settings[ENROL_SETTINGS_MAX + SEAL_TAG_BYTES]; /* lines for this machine, then the tag */
};

enum enrol_use {
    ENROL_USE_UNKNOWN,
    ENROL_USED,  /* a controller with a disk, or the NIC that booted */
    ENROL_EMPTY, /* a controller on which the firmware found no disk */
};

struct enrol_device {
    uint16_t vendor, device;
    uint8_t class_code[3]; /* class, subclass, programming interface */
    uint8_t use;
};

/* The NICs and disk controllers, without repeats. The message ends after `count` devices. */
struct enrol_inventory {
    char magic[4]; /* SHI1 */
    uint8_t request_sha256[32];
    uint32_t count;
    struct enrol_device devices[ENROL_DEVICES_MAX];
};

/* Sent instead of a request by a machine that cannot generate a key. */
struct enrol_no_entropy {
    char magic[4]; /* SHN1 */
    uint8_t mac[6];
};

struct enrolment {
    uint8_t secret[32], server_key[32];
    struct enrol_request request;
};

/* Completes the request, once secret, MAC address and UUID are set. `cluster_key` may be NULL. */
void enrol_prepare(struct enrolment *e, const uint8_t *cluster_key);
/* Decrypts a reply in place and terminates its settings. False: it is not the server's answer to this request. */
bool enrol_open(const struct enrolment *e, struct enrol_reply *reply, size_t bytes);
