/* An HTTP client. It replaces tls.c, so the server reads the request from memory. */
#include "http/server.c" // NOLINT(bugprone-suspicious-include): serve_connection is static

#include <base/compare.h>
#include <fcntl.h>

#include "world.h"

struct response response;
struct ticket *request_ticket;
void (*before_last_part)(void);
static char sent[1 << 20], received[2 << 20];
static size_t sent_at, sent_bytes, received_bytes, sent_piece_bytes;
static bool is_complete;

size_t tls_read(struct tls *tls, char *to, size_t capacity)
{
    const size_t count = smaller(sent_bytes - sent_at, smaller(capacity, sent_piece_bytes));
    if (before_last_part && sent_at + count == sent_bytes) {
        before_last_part();
        before_last_part = NULL;
    }
    memcpy(to, sent + sent_at, count);
    sent_at += count;
    return count;
}

bool tls_write(struct tls *tls, const char *from, size_t bytes)
{
    CHECK(bytes < sizeof received - received_bytes);
    memcpy(received + received_bytes, from, bytes);
    received_bytes += bytes;
    return true;
}

bool tls_handshake(struct tls *tls)
{
    return true;
}

int64_t tls_expiry_s(void)
{
    return INT32_MAX;
}

void tls_set_unfinished(struct tls *tls, bool is_unfinished)
{
    tls->is_unfinished = is_unfinished;
}

void tls_close(struct tls *tls)
{
    response.was_reset = tls->is_unfinished;
}

static int on_body(llhttp_t *parser, const char *at, size_t bytes)
{
    CHECK(bytes < sizeof response.body - response.body_bytes);
    memcpy(response.body + response.body_bytes, at, bytes);
    response.body_bytes += bytes;
    return 0;
}

static int on_end(llhttp_t *parser)
{
    CHECK(!is_complete);
    is_complete = true;
    return 0;
}

/* Each line must be one value of strict JSON. Returns them as an array, which lasts until the next call. */
static yyjson_val *parse_lines(const char *text)
{
    static char array[sizeof response.body + 2];
    static yyjson_doc *document;
    size_t bytes = (size_t)snprintf(array, sizeof array, "[%s", text), lines = 0;
    for (char *at = array;; lines++) {
        at = strchr(at, '\n');
        if (!at)
            break;
        *at = ',';
    }
    CHECK(!text[0] || text[strlen(text) - 1] == '\n');
    if (lines > 0)
        bytes--;
    array[bytes++] = ']';
    yyjson_doc_free(document);
    document = yyjson_read(array, bytes, 0);
    CHECK(document && yyjson_arr_size(yyjson_doc_get_root(document)) == lines);
    return yyjson_doc_get_root(document);
}

static void parse_response(void)
{
    static const llhttp_settings_t callbacks = {.on_body = on_body, .on_message_complete = on_end};
    llhttp_t parser;
    is_complete = false;
    response.body_bytes = 0;
    llhttp_init(&parser, HTTP_RESPONSE, &callbacks);
    CHECK_EQUAL(llhttp_execute(&parser, received, received_bytes), HPE_OK);
    response.body[response.body_bytes] = 0;
    snprintf(response.head, sizeof response.head, "%.*s", (int)(strstr(received, "\r\n\r\n") - received + 2), received);
    response.status = is_complete ? parser.status_code : 0;
    response.json = NULL;
    if (is_complete && strstr(response.head, TYPE_JSON_LINES)) {
        response.json = parse_lines(response.body);
    } else if (is_complete && strstr(response.head, TYPE_JSON)) {
        yyjson_val *values = parse_lines(response.body);
        CHECK_EQUAL(yyjson_arr_size(values), 1);
        response.json = yyjson_arr_get_first(values);
    }
}

static int open_descriptors(void)
{
    int count = 0;
    for (int fd = 0; fd < 64; fd++)
        if (fcntl(fd, F_GETFD) >= 0)
            count++;
    return count;
}

bool request_met_fault;

int request(const char *token, const char *line, const char *body)
{
    return request_with(token, line, "", body);
}

const char *header(const char *name)
{
    static char value[256];
    char start[64];
    snprintf(start, sizeof start, "\r\n%s: ", name);
    const char *at = strstr(response.head, start);
    if (!at)
        return "(absent)";
    at += strlen(start);
    snprintf(value, sizeof value, "%.*s", (int)strcspn(at, "\r"), at);
    return value;
}

static void serve_sent(size_t piece_bytes)
{
    const int descriptors = open_descriptors();
    sent_at = received_bytes = 0;
    sent_bytes = strlen(sent);
    sent_piece_bytes = piece_bytes;
    the_kernel.now_ns += world->request_gap_ns;
    world->call[0] = 0;
    serve_connection(HANDLE_NONE, request_ticket);
    request_met_fault = fault_disarm();
    received[received_bytes] = 0;
    CHECK_EQUAL(handles_open(), 0);
    CHECK_EQUAL(open_descriptors(), descriptors);
}

const char *converse(const char *text, size_t piece_bytes)
{
    CHECK(strlcpy(sent, text, sizeof sent) < sizeof sent);
    serve_sent(piece_bytes);
    return received;
}

int request_with(const char *token, const char *line, const char *headers, const char *body)
{
    char length[48] = "";
    if (!strstr(headers, "Transfer-Encoding"))
        snprintf(length, sizeof length, "Content-Length: %zu\r\n", strlen(body));
    snprintf(sent, sizeof sent, "%s HTTP/1.1\r\nAuthorization: Bearer %s\r\n%s%s%s\r\n%s", line, token, headers,
             headers[0] ? "\r\n" : "", length, body);
    serve_sent(SIZE_MAX);
    parse_response();
    return response.status;
}

const char *field_of(yyjson_val *object, const char *name)
{
    const char *text = yyjson_get_str(yyjson_obj_get(object, name));
    return text ? text : "(absent)";
}

const char *field(const char *name)
{
    return field_of(response.json, name);
}

void token_add(const char *name, const char *role, char token_out[DIGEST_TEXT_BYTES])
{
    char body[200];
    snprintf(body, sizeof body, "{\"name\": \"%s\", \"role\": \"%s\"}", name, role);
    CHECK_EQUAL(request(ADMIN_TOKEN, "POST /v1/credentials", body), 201);
    strlcpy(token_out, field("token"), DIGEST_TEXT_BYTES);
}
