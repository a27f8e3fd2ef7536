/* A non-blocking socket, and OpenSSL as a client on it. */
#include "stream.h"

#include <arpa/inet.h>
#include <base/assert.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <stdarg.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define CONNECT_MS 10000u /* for each of the relay's addresses */
#define GROUPS     "X25519:P-256:P-384"
#define SUITES_13  "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384"
#define SUITES_12  "ECDHE+AESGCM"

/* The first cause stays. */
static __attribute__((format(printf, 2, 3))) bool fail(struct stream *s, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    if (!s->error[0])
        vsnprintf(s->error, sizeof s->error, format, arguments);
    va_end(arguments);
    return false;
}

/* ---- TCP ---- */

/* Sets errno if it fails. */
static bool await(int fd, short events, uint64_t deadline)
{
    const uint64_t now = shoal_now_ns();
    const int ready = now < deadline ? poll(&(struct pollfd){fd, events, 0}, 1, (int)((deadline - now) / 1000000)) : 0;
    if (!ready)
        errno = ETIMEDOUT;
    return ready > 0;
}

/* Returns an errno. */
static int connect_to(int fd, const struct addrinfo *address)
{
    int error = 0;
    if (fcntl(fd, F_SETFL, O_NONBLOCK) != 0)
        return errno;
    if (connect(fd, address->ai_addr, address->ai_addrlen) == 0)
        return 0;
    if (errno != EINPROGRESS || !await(fd, POLLOUT, shoal_in_ms(CONNECT_MS)) ||
        getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error}) != 0)
        return errno;
    return error;
}

bool stream_connect(struct stream *s, const struct relay *relay)
{
    const struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM};
    struct addrinfo *addresses;
    struct sockaddr_in own = {0};
    *s = (struct stream){.fd = -1};
    int error = getaddrinfo(relay->host, relay->port, &hints, &addresses);
    if (error)
        return fail(s, "cannot resolve its name: %s", gai_strerror(error));
    for (const struct addrinfo *address = addresses; address && s->fd < 0; address = address->ai_next) {
        s->fd = socket(AF_INET, SOCK_STREAM, 0);
        if (s->fd < 0)
            error = errno;
        else
            error = connect_to(s->fd, address);
        if (error)
            stream_close(s);
    }
    freeaddrinfo(addresses);
    if (s->fd < 0)
        return fail(s, "cannot connect: %s", strerror(error));
    (void)getsockname(s->fd, (struct sockaddr *)&own, &(socklen_t){sizeof own});
    inet_ntop(AF_INET, &own.sin_addr, s->own_address, sizeof s->own_address);
    return true;
}

static int send_some(struct stream *s, const char *from, int bytes)
{
    ssize_t count;
    for (;;) {
        count = send(s->fd, from, (size_t)bytes, MSG_NOSIGNAL);
        if (count >= 0 || errno != EAGAIN || !await(s->fd, POLLOUT, s->deadline))
            break;
    }
    if (count < 0)
        fail(s, "cannot send: %s", strerror(errno));
    return (int)count;
}

static int receive_some(struct stream *s, char *to, int bytes)
{
    ssize_t count = -1;
    while (await(s->fd, POLLIN, s->deadline)) {
        count = recv(s->fd, to, (size_t)bytes, 0);
        if (count >= 0 || errno != EAGAIN)
            break;
    }
    if (count < 0)
        fail(s, "no answer: %s", strerror(errno));
    else if (!count)
        fail(s, "it has closed the connection");
    return (int)count;
}

/* ---- TLS ---- */

static int send_for_tls(BIO *bio, const char *from, int bytes)
{
    return send_some(BIO_get_data(bio), from, bytes);
}

static int receive_for_tls(BIO *bio, char *to, int bytes)
{
    return receive_some(BIO_get_data(bio), to, bytes);
}

static long control_for_tls(BIO *bio, int command, long number, void *pointer)
{
    return command == BIO_CTRL_FLUSH;
}

/* OpenSSL is built without its own sockets. */
static BIO *bio_of(struct stream *s)
{
    static BIO_METHOD *method;
    if (!method) {
        method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "relay");
        if (method) {
            BIO_meth_set_write(method, send_for_tls);
            BIO_meth_set_read(method, receive_for_tls);
            BIO_meth_set_ctrl(method, control_for_tls);
        }
    }
    BIO *bio = method ? BIO_new(method) : NULL;
    if (bio) {
        BIO_set_data(bio, s);
        BIO_set_init(bio, 1);
    }
    return bio;
}

char *stream_extract_certificates(const char *text)
{
    BIO *in = BIO_new_mem_buf(text, -1), *out = BIO_new(BIO_s_mem());
    char *data = NULL;
    while (in && out) {
        X509 *certificate = PEM_read_bio_X509(in, NULL, NULL, NULL);
        if (!certificate)
            break;
        PEM_write_bio_X509(out, certificate);
        X509_free(certificate);
    }
    const long bytes = out ? BIO_get_mem_data(out, &data) : 0;
    char *result = bytes > 0 ? strndup(data, (size_t)bytes) : NULL;
    BIO_free(in);
    BIO_free(out);
    ERR_clear_error();
    return result;
}

static bool add_authorities(SSL_CTX *context, const char *text)
{
    BIO *in = BIO_new_mem_buf(text, -1);
    bool is_added = in;
    while (is_added) {
        X509 *certificate = PEM_read_bio_X509(in, NULL, NULL, NULL);
        if (!certificate)
            break;
        is_added = X509_STORE_add_cert(SSL_CTX_get_cert_store(context), certificate);
        X509_free(certificate);
    }
    BIO_free(in);
    ERR_clear_error(); /* the end of the text */
    return is_added;
}

static bool expect_host(SSL *ssl, const char *host)
{
    X509_VERIFY_PARAM *parameters = SSL_get0_param(ssl);
    X509_VERIFY_PARAM_set_flags(parameters, X509_V_FLAG_PARTIAL_CHAIN); /* an authority need not be a root */
    if (inet_pton(AF_INET, host, &(struct in_addr){0}) == 1)
        return X509_VERIFY_PARAM_set1_ip_asc(parameters, host);
    X509_VERIFY_PARAM_set_hostflags(parameters, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return X509_VERIFY_PARAM_set1_host(parameters, host, 0) && SSL_set_tlsext_host_name(ssl, host);
}

static SSL *new_client(const struct relay *relay)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *ssl = NULL;
    if (context && SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) &&
        SSL_CTX_set_ciphersuites(context, SUITES_13) && SSL_CTX_set_cipher_list(context, SUITES_12) &&
        SSL_CTX_set1_groups_list(context, GROUPS) && add_authorities(context, relay->authorities)) {
        SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION);
        SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
        ssl = SSL_new(context);
    }
    SSL_CTX_free(context);
    return ssl;
}

bool stream_start_tls(struct stream *s, const struct relay *relay)
{
    ASSERT(s->fd >= 0 && !s->ssl);
    if (s->at != s->used)
        return fail(s, "it has sent more than its answer to STARTTLS");
    s->ssl = new_client(relay);
    BIO *bio = s->ssl && expect_host(s->ssl, relay->host) ? bio_of(s) : NULL;
    if (!bio)
        return fail(s, "cannot set up TLS: OpenSSL error %08lx", ERR_get_error());
    SSL_set_bio(s->ssl, bio, bio);
    if (SSL_connect(s->ssl) == 1)
        return true;
    const long verdict = SSL_get_verify_result(s->ssl);
    if (verdict == X509_V_OK)
        return fail(s, "the TLS handshake has failed with OpenSSL error %08lx; check the port and --security",
                    ERR_get_error());
    s->error[0] = 0;
    return fail(s, "its certificate is rejected: %s", X509_verify_cert_error_string(verdict));
}

/* ---- either ---- */

bool stream_write(struct stream *s, const char *from, size_t bytes)
{
    for (int count; bytes; from += count, bytes -= (size_t)count) {
        count = s->ssl ? SSL_write(s->ssl, from, (int)bytes) : send_some(s, from, (int)bytes);
        if (count <= 0)
            return fail(s, "cannot send");
    }
    return true;
}

static bool fill_input(struct stream *s)
{
    ASSERT(s->at == s->used); /* no input is overwritten unread */
    const int count = s->ssl ? SSL_read(s->ssl, s->input, sizeof s->input) : receive_some(s, s->input, sizeof s->input);
    s->at = 0;
    s->used = count > 0 ? (size_t)count : 0;
    return count > 0 || fail(s, "it has ended the TLS session");
}

bool stream_read_line(struct stream *s, char *line, size_t capacity)
{
    ASSERT(capacity > 0 && s->at <= s->used && s->used <= sizeof s->input);
    for (size_t length = 0; s->at < s->used || fill_input(s);) {
        const char c = s->input[s->at++];
        if (c == '\n') {
            line[length] = 0;
            return true;
        }
        if (c != '\r' && length + 1 < capacity)
            line[length++] = c >= ' ' && c < 0x7f ? c : '?';
    }
    return false;
}

void stream_close(struct stream *s)
{
    SSL_free(s->ssl);
    ERR_clear_error();
    if (s->fd >= 0)
        close(s->fd);
    s->ssl = NULL;
    s->fd = -1;
}
