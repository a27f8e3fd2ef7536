/* Connects Mbed TLS to sockets. */
#include "tls.h"
#include "certificate.h"

#include <abi/file.h>
#include <idl/file.h>
#include <idl/socket.h>
#include <os/syscall.h>
#include <sys/socket.h>

#define LINGER_MS 1000u

static mbedtls_ssl_config configuration;

bool tls_configure(void)
{
    static const int suites[] = {MBEDTLS_TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
                                 MBEDTLS_TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, 0};
    static const mbedtls_ecp_group_id curves[] = {MBEDTLS_ECP_DP_SECP256R1, MBEDTLS_ECP_DP_SECP384R1,
                                                  MBEDTLS_ECP_DP_NONE};
    static struct certificate certificate;
    mbedtls_ssl_config_init(&configuration);
    if (!certificate_of_node(&certificate) ||
        mbedtls_ssl_config_defaults(&configuration, MBEDTLS_SSL_IS_SERVER, MBEDTLS_SSL_TRANSPORT_STREAM,
                                    MBEDTLS_SSL_PRESET_DEFAULT))
        return false;
    mbedtls_ssl_conf_rng(&configuration, random_bytes, NULL);
    mbedtls_ssl_conf_ciphersuites(&configuration, suites);
    mbedtls_ssl_conf_curves(&configuration, curves);
    return mbedtls_ssl_conf_own_cert(&configuration, &certificate.chain, &certificate.key) == 0;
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
    mbedtls_ssl_init(&tls->ssl);
    mbedtls_ssl_set_bio(&tls->ssl, tls, send_bytes, receive_bytes, NULL);
    return mbedtls_ssl_setup(&tls->ssl, &configuration) == 0 && mbedtls_ssl_handshake(&tls->ssl) == 0;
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
    socket_shutdown(tls->socket, tls->deadline, SHUT_WR);
    while (receive_bytes(tls, unread, sizeof unread) > 0) {
    }
    os_handle_close(tls->socket);
}
