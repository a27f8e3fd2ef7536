/* Connects OpenSSL to sockets. */
#include "tls.h"
#include "credentials/certificate.h"

#include <abi/file.h>
#include <abi/socket.h>
#include <idl/file.h>
#include <idl/socket.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <os/syscall.h>
#include <pthread.h>
#include <string.h>
#include <sys/socket.h>

#define LINGER_MS 1000u

#define GROUPS    "X25519MLKEM768/X25519:P-256:P-384" /* a client that has the first group is asked to use it */
#define SUITES_13 "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384"
#define SUITES_12 "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256"
#define SIGNATURES                                                                                                     \
    "ECDSA+SHA256:ECDSA+SHA384:ECDSA+SHA512:rsa_pss_rsae_sha256:rsa_pss_rsae_sha384:rsa_pss_rsae_sha512:"              \
    "RSA+SHA256:RSA+SHA384:RSA+SHA512"

static BIO_METHOD *socket_method;

/* What new connections get. A connection keeps a reference to the context with which it began. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct {
    SSL_CTX *context;
    struct certificate_basis basis;
    int64_t expiry_s;
} current;

static bool configure(SSL_CTX *context, const struct certificate *certificate)
{
    /* The lists decide what is offered. A higher level would also refuse an installed chain for an old root's sake. */
    SSL_CTX_set_security_level(context, 0);
    SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
    return SSL_CTX_set_num_tickets(context, 0) && SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) &&
           SSL_CTX_set_ciphersuites(context, SUITES_13) && SSL_CTX_set_cipher_list(context, SUITES_12) &&
           SSL_CTX_set1_groups_list(context, GROUPS) && SSL_CTX_set1_sigalgs_list(context, SIGNATURES) &&
           SSL_CTX_use_cert_and_key(context, certificate->own, certificate->key, certificate->issuers, 1);
}

/* Blocks. If no new certificate can be made, the last one stays. The caller holds the lock. */
static void renew_if_due(void)
{
    struct certificate_basis basis;
    struct certificate certificate;
    certificate_basis_read(&basis);
    if (current.context && memcmp(&basis, &current.basis, sizeof basis) == 0)
        return;
    SSL_CTX *next = certificate_of_node(&basis, &certificate) ? SSL_CTX_new(TLS_server_method()) : NULL;
    if (next && configure(next, &certificate)) {
        SSL_CTX_free(current.context);
        current.context = next;
        current.basis = basis;
        current.expiry_s = certificate_expiry_s(&certificate);
        if (certificate_issuers_expiry_s(&certificate) < current.expiry_s)
            current.expiry_s = certificate_issuers_expiry_s(&certificate);
    } else {
        SSL_CTX_free(next);
    }
    certificate_free(&certificate);
    ERR_clear_error();
}

static int send_bytes(BIO *socket, const char *from, int bytes)
{
    const struct tls *tls = BIO_get_data(socket);
    uint32_t count = (uint32_t)bytes < FILE_WRITE_DATA_MAX ? (uint32_t)bytes : FILE_WRITE_DATA_MAX;
    return file_write(tls->socket, tls->deadline, FILE_OFFSET_OWN, from, count, &count) ? -1 : (int)count;
}

static int receive(const struct tls *tls, char *to, uint32_t bytes)
{
    uint32_t count = bytes < FILE_READ_DATA_MAX ? bytes : FILE_READ_DATA_MAX;
    if (shoal_now_ns() >= tls->deadline ||
        file_read(tls->socket, tls->deadline, FILE_OFFSET_OWN, count, to, count, &count))
        return -1;
    return (int)count;
}

static int receive_bytes(BIO *socket, char *to, int bytes)
{
    return receive(BIO_get_data(socket), to, (uint32_t)bytes);
}

/* Nothing is buffered here, so a flush succeeds. No other command is supported. */
static long control_socket(BIO *socket, int command, long number, void *pointer)
{
    return command == BIO_CTRL_FLUSH;
}

bool tls_configure(void)
{
    socket_method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "socket handle");
    if (socket_method && BIO_meth_set_write(socket_method, send_bytes) &&
        BIO_meth_set_read(socket_method, receive_bytes) && BIO_meth_set_ctrl(socket_method, control_socket))
        renew_if_due();
    return current.context;
}

int64_t tls_expiry_s(void)
{
    pthread_mutex_lock(&lock);
    renew_if_due();
    const int64_t expiry_s = current.expiry_s;
    pthread_mutex_unlock(&lock);
    return expiry_s;
}

bool tls_handshake(struct tls *tls)
{
    pthread_mutex_lock(&lock);
    renew_if_due();
    tls->ssl = SSL_new(current.context);
    pthread_mutex_unlock(&lock);
    BIO *socket = tls->ssl ? BIO_new(socket_method) : NULL;
    if (!socket)
        return false;
    BIO_set_data(socket, tls);
    BIO_set_init(socket, 1);
    SSL_set_bio(tls->ssl, socket, socket);
    return SSL_accept(tls->ssl) == 1;
}

size_t tls_read(struct tls *tls, char *to, size_t capacity)
{
    size_t bytes;
    return SSL_read_ex(tls->ssl, to, capacity, &bytes) ? bytes : 0;
}

bool tls_write(struct tls *tls, const char *from, size_t bytes)
{
    size_t written;
    return !bytes || SSL_write_ex(tls->ssl, from, bytes, &written);
}

void tls_set_unfinished(struct tls *tls, bool is_unfinished)
{
    tls->is_unfinished = is_unfinished;
    (void)socket_set(tls->socket, DEADLINE_NEVER, SOCKET_LINGER, is_unfinished); /* 1 means a time of 0 */
}

/* Unread input is drained first. Otherwise TCP would reset the connection, and the client could miss a refusal. */
static void end_in_order(struct tls *tls)
{
    char unread[FILE_READ_DATA_MAX];
    tls->deadline = shoal_in_ms(LINGER_MS);
    if (tls->ssl && SSL_is_init_finished(tls->ssl))
        SSL_shutdown(tls->ssl);
    socket_shutdown(tls->socket, tls->deadline, SHUT_WR);
    while (receive(tls, unread, sizeof unread) > 0) {
    }
}

void tls_close(struct tls *tls)
{
    if (!tls->is_unfinished)
        end_in_order(tls);
    SSL_free(tls->ssl);
    os_handle_close(tls->socket);
}
