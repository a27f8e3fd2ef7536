/* What libssh neither checks of a login's valid signature, nor shows to a server: its hash function, and the flag of a
 * FIDO signature that says whether the user was present (OpenSSH's PROTOCOL.u2f). */
#include "signature.h"

#include <config.h>
#include <libssh/pki.h>

#define USER_IS_PRESENT 0x01u

static bool was_touched, uses_sha1;

/* port/archive.sh redirects the call for a login here. A failure would leave the client without an answer. */
int on_login_signature(ssh_session session, ssh_signature signature, ssh_key key, const unsigned char *input,
                       size_t bytes);
int on_login_signature(ssh_session session, ssh_signature signature, ssh_key key, const unsigned char *input,
                       size_t bytes)
{
    const int result = ssh_pki_signature_verify(session, signature, key, input, bytes);
    was_touched = result == SSH_OK && signature->sk_flags & USER_IS_PRESENT;
    uses_sha1 = signature->hash_type == SSH_DIGEST_SHA1;
    return result;
}

const char *signature_flaw(ssh_key key)
{
    const enum ssh_keytypes_e type = ssh_key_type_plain(ssh_key_type(key));
    if (uses_sha1)
        return "it has signed with SHA-1 (ssh-rsa); use a client that offers rsa-sha2-256, or an Ed25519 key";
    if ((type == SSH_KEYTYPE_SK_ECDSA || type == SSH_KEYTYPE_SK_ED25519) && !was_touched)
        return "it was not touched";
    return NULL;
}
