/* Credentials and server secrets. They are cluster keys under a prefix that the kernel reserves for the `key` class.
 *
 * Nothing is cached, so a revocation applies to the next request or login. A node without a quorum uses its own copy of
 * the keys, which may be out of date. A credential that cannot be read gives ROLE_NONE. All functions are safe for
 * threads.
 *
 * Anybody can claim a public key. So the cluster key of one that an account adds itself ends in "/NAME". It counts only
 * for a login under that name, and only if no admin has added the same public key. */
#pragma once

#include "accounts/role.h"

#include <libssh/libssh.h>
#include <shoal/keys.h>

#define ACCESS_PREFIX     ".shoal/access/"
#define CREDENTIAL_PREFIX ACCESS_PREFIX "credentials/" /* then "ssh/", "token/" or "link/", and a SHA-256 in hex */
#define SECRET_HOST_KEY   ACCESS_PREFIX "host-key"
#define SECRET_AUTHORITY  ACCESS_PREFIX "tls-authority"
#define SECRET_TLS_KEY    ACCESS_PREFIX "tls-key"
#define SECRET_TLS_CUSTOM ACCESS_PREFIX "tls-custom"
#define SECRET_TLS_NAMES  ACCESS_PREFIX "tls-names" /* for all nodes' certificates, separated by spaces */
#define SECRET_TLS_SCOPE  ACCESS_PREFIX "tls-scope" /* of the authority; see names.h */
#define PUBLIC_AUTHORITY  ".shoal/tls-authority"    /* its certificate alone, which the user role can read */
#define LINK_PREFIX       "link-"                   /* begins the token of a dashboard link */
#define SECRET_BYTES      (SHOAL_VALUE_MAX + 1)
#define DIGEST_TEXT_BYTES 65
#define CLUSTER_LIMIT_MS  10000u

/* These two block. */
struct identity identity_of_ssh_key(ssh_key key, const char *login_name);
struct identity identity_of_token(const char *token);
/* Blocks. Whether this node's own copy of the credentials has the token. It costs the cluster nothing. */
bool token_is_plausible(const char *token);
/* Blocks. It also succeeds if the dashboard link has already ended. */
err_t link_revoke(const char *token);
/* Parses the record "ROLE NAME", "account NAME ID" or "ROLE NAME ID SELF_SERVICE EXPIRES". Anything else gives
 * ROLE_NONE. */
struct identity identity_parse(const char *record);
bool identity_has_expired(const struct identity *who);
/* Whether the name is "rescue" or "NAME+rescue". */
bool login_is_rescue(const char *login_name);
bool credential_is_of_kind(const char *cluster_key, const char *kind);
bool is_configured_key(const char *digest);

/* Parses "TYPE BASE64 [COMMENT]". Returns NULL if it is no public key. */
ssh_key public_key_parse(const char *line);
/* Such keys go on working once they are enrolled. */
#define SHORT_KEY_WARNING "this RSA key has fewer than 2048 bits; replace it with one from `ssh-keygen -t ed25519`"
bool public_key_is_short(ssh_key key);
bool public_key_digest(ssh_key key, char digest[DIGEST_TEXT_BYTES]);
/* Fails only for lack of memory. */
bool text_digest(const char *text, char digest[DIGEST_TEXT_BYTES]);
/* 256 random bits in hex. */
bool token_generate(char token[DIGEST_TEXT_BYTES]);

/* This and the functions below block. */
bool has_quorum(void);

/* Reads a key as text: linearizably if the node has a quorum, otherwise from its own copy. */
err_t secret_read(const char *cluster_key, char text[SECRET_BYTES]);

enum secret_state { SECRET_FAILED, SECRET_TEMPORARY, SECRET_STORED };
/* Reads a secret, and generates it on first use. It is temporary if the cluster cannot store it: this node
 * then keeps it until it reboots, and stores it when that becomes possible. */
enum secret_state secret_obtain(const char *cluster_key, bool (*generate)(char text[SECRET_BYTES]),
                                char text[SECRET_BYTES]);
enum secret_state host_key_obtain(ssh_key *key_out);
