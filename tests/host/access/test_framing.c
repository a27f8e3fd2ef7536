/* Where requests begin and end on a connection (RFC 9112). Each test runs with whole reads and byte by byte. */
#include "access.h"
#include "world.h"

#define TOKEN   "Authorization: Bearer " ADMIN_TOKEN "\r\n"
#define HEALTH  "GET /healthz HTTP/1.1\r\n\r\n"
#define PUT     "PUT /v1/keys/a HTTP/1.1\r\n" TOKEN
#define CHUNKED PUT "Transfer-Encoding: chunked\r\n\r\n"

static size_t piece_bytes;

/* The statuses of all responses to `text`, each followed by a blank. */
static const char *statuses(const char *text)
{
    static char list[64];
    list[0] = 0;
    for (const char *at = converse(text, piece_bytes);; at++) {
        at = strstr(at, "HTTP/1.1 ");
        if (!at)
            break;
        strncat(list, at + strlen("HTTP/1.1 "), strlen("200 "));
    }
    return list;
}

/* `format` has one %s, for that many letters. */
static const char *padded(const char *format, size_t bytes)
{
    static char text[1 << 17];
    const char *gap = strstr(format, "%s");
    char *end = (char *)memset(mempcpy(text, format, (size_t)(gap - format)), 'x', bytes) + bytes;
    strlcpy(end, gap + strlen("%s"), sizeof text - (size_t)(end - text));
    return text;
}

static void check_value(const char *value)
{
    CHECK_EQUAL(request(ADMIN_TOKEN, "GET /v1/keys/a", ""), 200);
    CHECK_STRING(field("value"), value);
}

static void test_requests_follow_each_other(void)
{
    CHECK_STRING(statuses(HEALTH "\r\n" PUT "Content-Length: 3\r\n\r\none" HEALTH), "200 200 200 ");
    check_value("one");
    CHECK_STRING(statuses(CHUNKED "1;a=b\r\nt\r\n2\r\nwo\r\n0\r\nIf-Match: \"0\"\r\n\r\n" HEALTH), "200 200 ");
    check_value("two");
    CHECK_STRING(statuses(PUT "Connection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 3\r\n\r\nsix" HEALTH),
                 "200 200 ");
    check_value("six");
    CHECK_STRING(statuses(PUT "Expect: 100-continue\r\nContent-Length: 1\r\n\r\n1" HEALTH), "100 200 200 ");
    CHECK_STRING(statuses("HEAD /healthz HTTP/1.1\r\nEmpty:\r\n\r\n" HEALTH), "200 200 ");
    CHECK_STRING(statuses("GET /healthz HTTP/1.1\r\nConnection: close\r\n\r\n" HEALTH), "200 ");
    CHECK_STRING(statuses("GET /healthz HTTP/1.0\r\n\r\n" HEALTH), "200 ");
    CHECK_STRING(statuses("GET /healthz HTTP/1.0\r\nConnection: keep-alive\r\n\r\n" HEALTH), "200 200 ");
    CHECK_STRING(statuses("GET /healthz HTTP/1.1\n\n\n" PUT "Content-Length: 1\n\n\n"), "200 200 ");
    check_value("\n");
    CHECK_STRING(statuses("GET /v1/status HTTP/1.1\nEmpty:\nAuthorization: Bearer " ADMIN_TOKEN "\n\n" HEALTH),
                 "200 200 ");
}

static void test_an_unclear_end_closes_the_connection_and_changes_nothing(void)
{
    CHECK_EQUAL(request(ADMIN_TOKEN, "PUT /v1/keys/a", "old"), 200);
    CHECK_STRING(statuses(PUT "Content-Length: 1\r\nContent-Length: 2\r\n\r\nab" HEALTH), "400 ");
    CHECK_STRING(statuses(PUT "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n" HEALTH), "400 ");
    CHECK_STRING(statuses(PUT "Content-Length: -1\r\n\r\n" HEALTH), "400 ");
    CHECK_STRING(statuses(PUT "A: b\rContent-Length: 1\r\n\r\na" HEALTH), "400 ");
    CHECK_STRING(statuses(CHUNKED "1\na\r\n0\r\n\r\n" HEALTH), "400 ");
    CHECK_STRING(statuses(CHUNKED "1\r\nab\r\n0\r\n\r\n" HEALTH), "400 ");
    CHECK_STRING(statuses(PUT "Content-Length: 3\r\n\r\nab"), "408 ");
    CHECK_STRING(statuses("CONNECT /healthz HTTP/1.1\r\n\r\n" HEALTH), "405 ");
    CHECK_STRING(statuses("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), "400 ");
    check_value("old");
    CHECK(strstr(converse("FETCH / HTTP/1.1\r\n\r\n", piece_bytes), "HTTP/1.1 400 Bad Request\r\n"));
}

static void test_sizes_are_limited(void)
{
    static const char head[] = "GET /healthz HTTP/1.1\r\nPadding: %s\r\n\r\n";
    const size_t most = 8192 - (strlen(head) - strlen("%s"));
    CHECK_STRING(statuses(padded(head, most)), "200 ");
    CHECK_STRING(statuses(padded(head, most + 1)), "431 ");
    CHECK_STRING(statuses(padded("GET /%s HTTP/1.1\r\n\r\n", URL_BYTES_MAX - 1)), "404 ");
    CHECK_STRING(statuses(padded("GET /%s HTTP/1.1\r\n\r\n", URL_BYTES_MAX)), "414 ");
    CHECK_STRING(statuses(padded(CHUNKED "1;%s\r\na\r\n0\r\n\r\n", 20000)), "431 ");
    CHECK_STRING(statuses(padded(CHUNKED "0\r\nTrailer: %s\r\n\r\n", 20000)), "431 ");
    CHECK_STRING(
        statuses(padded("GET /healthz HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n8000\r\n%s\r\n0\r\n\r\n", 0x8000)),
        "200 ");
}

static void test_cookies_have_their_own_limit(void)
{
    CHECK_STRING(statuses(padded("GET /v1/status HTTP/1.1\r\ncookie: %s\r\n" TOKEN "\r\n" HEALTH, 65536)), "200 200 ");
    CHECK_STRING(statuses(padded("GET /healthz HTTP/1.1\r\nCookie: a\r\nCookie: %s\r\n\r\n", 65536)), "431 ");
    CHECK_STRING(statuses(padded("GET /healthz HTTP/1.1\r\nCookie: a\r\nCookie2: %s\r\n\r\n", 8192)), "431 ");
}

static void test_an_unknown_path_or_method_keeps_the_connection(void)
{
    CHECK_STRING(statuses("GET /favicon.ico HTTP/1.1\r\n\r\nDELETE /healthz HTTP/1.1\r\n\r\n" HEALTH), "404 405 200 ");
    CHECK_STRING(statuses("POST /healthz HTTP/1.1\r\nContent-Length: 25\r\n\r\n" HEALTH HEALTH), "405 200 ");
    CHECK_STRING(statuses("PUT /no HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n" HEALTH),
                 "404 200 ");
    CHECK_STRING(statuses("PUT /no HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 25\r\n\r\n" HEALTH), "404 ");
    CHECK_STRING(statuses(padded("PUT /no HTTP/1.1\r\nContent-Length: 65537\r\n\r\n%s" HEALTH, 65537)), "404 ");
}

static void test_a_failed_response_without_chunks_ends_with_a_reset(void)
{
    CHECK_STRING(statuses("GET /v1/jobs/1/logs?tail_bytes=300000 HTTP/1.0\r\n" TOKEN "\r\n"), "200 ");
    CHECK(!response.was_reset);
    CHECK_STRING(statuses("GET /v1/jobs/1/logs?all=1&tail_bytes=300000 HTTP/1.0\r\n" TOKEN "\r\n"), "200 ");
    CHECK(response.was_reset);
    CHECK_STRING(statuses("HEAD /v1/jobs/1/logs?tail_bytes=300000 HTTP/1.0\r\n" TOKEN "\r\n"), "200 ");
    CHECK(!response.was_reset);
}

static void test_a_target_may_be_a_whole_url(void)
{
    CHECK_EQUAL(request(ADMIN_TOKEN, "PUT https://node1:443/v1/keys/a", "absolute"), 200);
    CHECK_EQUAL(request(ADMIN_TOKEN, "PUT HTTP://[::1]/v1/keys/a?if_revision=0", "other"), 412);
    check_value("absolute");
    CHECK_EQUAL(request(ADMIN_TOKEN, "GET https://node1?/healthz", ""), request(ADMIN_TOKEN, "GET /", ""));
    CHECK_EQUAL(request(ADMIN_TOKEN, "GET ftp://node1/healthz", ""), 404);
}

int main(void)
{
    static const size_t pieces[] = {SIZE_MAX, 1};
    world_reset();
    for (size_t i = 0; i < COUNT_OF(pieces); i++) {
        piece_bytes = pieces[i];
        RUN(test_requests_follow_each_other);
        RUN(test_an_unclear_end_closes_the_connection_and_changes_nothing);
        RUN(test_sizes_are_limited);
        RUN(test_cookies_have_their_own_limit);
        RUN(test_an_unknown_path_or_method_keeps_the_connection);
    }
    RUN(test_a_failed_response_without_chunks_ends_with_a_reset);
    RUN(test_a_target_may_be_a_whole_url);
    return 0;
}
