/* An HTTPS connection after its handshake: parsing, routing, authentication and responses. The first byte of the input
 * is the size of the pieces in which the rest arrives, and decides whether a trusted proxy sends them. One handler
 * stands for all, and reads its request in every way that they do. */
#include "http/server.c" // NOLINT(bugprone-suspicious-include): serve_connection is static

#include <test/unreached.h>

#include "fuzz.h"

#define TOKEN "secret"

static struct input client;
static size_t piece_bytes;
static unsigned open_roles;

/* rules.mk gives it the name of every handler. */
void fuzz_handler(struct exchange *x);
void fuzz_handler(struct exchange *x)
{
    char text[SHOAL_KEY_MAX + 1], part[PART_BYTES];
    uint64_t number = 1;
    bool flag = false;
    MUST(strcmp(x->url, "/healthz") == 0 || (x->who.role == ROLE_USER && open_roles == 1));
    MUST(strlen(x->name) <= SHOAL_KEY_MAX && !strchr(x->url, '?'));
    if (!query_text(x, "prefix", text) || !query_number(x, "wait_ms", 1, WAIT_MS_MAX, &number) ||
        !query_flag(x, "shared", &flag))
        return;
    MUST(number >= 1 && number <= WAIT_MS_MAX);
    const struct version version = {.exists = true, .has_date = true, .modified_s = 784111777, .tag = "a"};
    struct range range;
    if (!conditions_hold(x, &version) || !range_choose(x, &version, 1000, &range))
        return;
    MUST(range.count > 0 && range.first < 1000 && range.count <= 1000 - range.first);
    if (!x->body) {
        response_stream(x);
        for (ssize_t count = x->transport->read(x, part); count > 0; count = x->transport->read(x, part))
            fwrite(part, 1, (size_t)count, x->json.out);
    } else if (x->body_bytes) {
        MUST(!body_json(x) == (x->error[0] != 0));
    }
}

void worker_run(struct exchange *x, uint32_t route_index)
{
    route_handle(x, route_index);
}

struct identity identity_of_token(const char *token)
{
    return (struct identity){.role = token_is_plausible(token) ? ROLE_USER : ROLE_NONE};
}

bool token_is_plausible(const char *token)
{
    return strcmp(token, TOKEN) == 0;
}

err_t role_open(struct identity *who)
{
    open_roles++;
    return E_OK;
}

void role_close(struct identity *who)
{
    if (who->role != ROLE_NONE)
        open_roles--;
}

size_t tls_read(struct tls *tls, char *to, size_t capacity)
{
    size_t count = 0;
    while (count < capacity && count < piece_bytes && client.left)
        to[count++] = (char)input_byte(&client);
    return count;
}

void metrics_count_response(int status)
{
    MUST(status == 200 || status == 206 || status == 304 || (status >= 400 && status <= 501));
}

uint64_t shoal_now_ns(void)
{
    static uint64_t now;
    return now += 1000000000; /* no rate limit is reached */
}

void os_panic(const char *format, ...)
{
    abort();
}

// clang-format off
bool tls_handshake(struct tls *tls) { return true; }
bool tls_write(struct tls *tls, const char *from, size_t bytes) { return true; }
void tls_set_unfinished(struct tls *tls, bool is_unfinished) { tls->is_unfinished = is_unfinished; }
void tls_close(struct tls *tls) {}
bool admission_assign(struct ticket *ticket, uint32_t user) { return true; }
void admission_unassign(struct ticket *ticket) {}
bool has_quorum(void) { return true; }
uint32_t connection_prepare(handle_t socket) { return piece_bytes % 2; }
char *address_text(uint32_t ipv4, char text[ADDRESS_TEXT_BYTES]) { return strcpy(text, ipv4 ? "visitor" : "proxy"); }
uint64_t shoal_in_ms(uint64_t ms) { return DEADLINE_NEVER; }
void control_open(struct control *c, handle_t cluster, uint64_t deadline) {}
void control_close(struct control *c) {}
void os_log_at(enum log_severity severity, const char *format, ...) {}
void os_log_event(enum log_event event, enum log_severity severity, const char *format, ...) {}
// clang-format on

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    setenv("trusted_proxies", "proxy", 0);
    client = (struct input){data, bytes};
    piece_bytes = 1 + (size_t)input_byte(&client);
    serve_connection(HANDLE_NONE, NULL);
    MUST(open_roles == 0);
    return 0;
}

UNREACHED(actor_text_at)
UNREACHED(control_event_report)
UNREACHED(file_poll)
UNREACHED(shoal_error_text)
UNREACHED(shoal_node_number)
