/* Connects Mbed TLS to sockets. */
#include "tls.h"
#include "credentials/certificate.h"

#include <abi/file.h>
#include <base/assert.h>
#include <idl/file.h>
#include <idl/socket.h>
#include <os/syscall.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#define LINGER_MS 1000u

/* A configuration with its certificate. It lives until a newer one has replaced it and its connections have ended. */
struct tls_identity {
    uint32_t users;
    struct certificate_basis basis;
    struct certificate certificate;
    mbedtls_ssl_config configuration;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* of `current` and of all counts of users */
static struct tls_identity *current;

/* The caller holds the lock. `current` counts as a user. */
static void identity_release(struct tls_identity *identity)
{
    ASSERT(!identity || identity->users > 0);
    if (!identity || --identity->users)
        return;
    mbedtls_ssl_config_free(&identity->configuration);
    certificate_free(&identity->certificate);
    free(identity);
}

static bool configure(struct tls_identity *identity)
{
    static const int suites[] = {MBEDTLS_TLS1_3_AES_128_GCM_SHA256, MBEDTLS_TLS1_3_AES_256_GCM_SHA384,
                                 MBEDTLS_TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
                                 MBEDTLS_TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, 0};
    static const uint16_t groups[] = {MBEDTLS_SSL_IANA_TLS_GROUP_SECP256R1, MBEDTLS_SSL_IANA_TLS_GROUP_X25519,
                                      MBEDTLS_SSL_IANA_TLS_GROUP_SECP384R1, MBEDTLS_SSL_IANA_TLS_GROUP_NONE};
    mbedtls_ssl_config *c = &identity->configuration;
    mbedtls_ssl_config_init(c);
    if (!certificate_of_node(&identity->basis, &identity->certificate) ||
        mbedtls_ssl_config_defaults(c, MBEDTLS_SSL_IS_SERVER, MBEDTLS_SSL_TRANSPORT_STREAM, MBEDTLS_SSL_PRESET_DEFAULT))
        return false;
    mbedtls_ssl_conf_rng(c, random_bytes, NULL);
    mbedtls_ssl_conf_ciphersuites(c, suites);
    mbedtls_ssl_conf_groups(c, groups);
    return mbedtls_ssl_conf_own_cert(c, &identity->certificate.chain, &identity->certificate.key) == 0;
}

/* Blocks. If no new certificate can be made, the last one stays. The caller holds the lock. */
static void renew_if_due(void)
{
    struct certificate_basis basis;
    certificate_basis_read(&basis);
    if (current && memcmp(&basis, &current->basis, sizeof basis) == 0)
        return;
    struct tls_identity *next = calloc(1, sizeof *next);
    if (!next)
        return;
    next->users = 1;
    next->basis = basis;
    const bool usable = configure(next);
    identity_release(usable ? current : next);
    if (usable)
        current = next;
}

bool tls_configure(void)
{
    if (psa_crypto_init() == PSA_SUCCESS)
        renew_if_due();
    return current;
}

int64_t tls_expiry_s(void)
{
    pthread_mutex_lock(&lock);
    renew_if_due();
    const int64_t expiry_s = certificate_chain_expiry_s(&current->certificate);
    pthread_mutex_unlock(&lock);
    return expiry_s;
}

static int send_bytes(void *context, const unsigned char *from, size_t bytes)
{
    const struct tls *tls = context;
    uint32_t count = bytes < FILE_WRITE_DATA_MAX ? (uint32_t)bytes : FILE_WRITE_DATA_MAX;
    return file_write(tls->socket, tls->deadline, FILE_OFFSET_OWN, from, count, &count) ? MBEDTLS_ERR_SSL_CONN_EOF
                                                                                        : (int)count;
}

static int receive_bytes(void *context, unsigned char *to, size_t bytes)
{
    const struct tls *tls = context;
    uint32_t count = bytes < FILE_READ_DATA_MAX ? (uint32_t)bytes : FILE_READ_DATA_MAX;
    if (shoal_now_ns() >= tls->deadline ||
        file_read(tls->socket, tls->deadline, FILE_OFFSET_OWN, count, to, count, &count))
        return MBEDTLS_ERR_SSL_TIMEOUT;
    return (int)count;
}

bool tls_handshake(struct tls *tls)
{
    pthread_mutex_lock(&lock);
    renew_if_due();
    tls->identity = current;
    current->users++;
    pthread_mutex_unlock(&lock);
    mbedtls_ssl_init(&tls->ssl);
    mbedtls_ssl_set_bio(&tls->ssl, tls, send_bytes, receive_bytes, NULL);
    return mbedtls_ssl_setup(&tls->ssl, &tls->identity->configuration) == 0 && mbedtls_ssl_handshake(&tls->ssl) == 0;
}

size_t tls_read(struct tls *tls, char *to, size_t capacity)
{
    int bytes = mbedtls_ssl_read(&tls->ssl, (unsigned char *)to, capacity);
    return bytes > 0 ? (size_t)bytes : 0;
}

bool tls_write(struct tls *tls, const char *from, size_t bytes)
{
    for (size_t done = 0; done < bytes;) {
        int written = mbedtls_ssl_write(&tls->ssl, (const unsigned char *)from + done, bytes - done);
        if (written <= 0)
            return false;
        done += (size_t)written;
    }
    return true;
}

/* Unread input is drained first. Otherwise TCP would reset the connection, and the client could miss a refusal. */
void tls_close(struct tls *tls)
{
    unsigned char unread[FILE_READ_DATA_MAX];
    tls->deadline = shoal_in_ms(LINGER_MS);
    mbedtls_ssl_close_notify(&tls->ssl);
    mbedtls_ssl_free(&tls->ssl);
    pthread_mutex_lock(&lock);
    identity_release(tls->identity);
    pthread_mutex_unlock(&lock);
    socket_shutdown(tls->socket, tls->deadline, SHUT_WR);
    while (receive_bytes(tls, unread, sizeof unread) > 0) {
    }
    os_handle_close(tls->socket);
}
