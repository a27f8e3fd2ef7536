/* The dialogue with the relay; smtp.h has the rules.
 *
 * No library serves here. libESMTP 1.1 has no TLS without STARTTLS, and checks a certificate only against the name that
 * DNS returns. libcurl is not in the image. */
#include "smtp.h"

#include <base/assert.h>
#include <openssl/evp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

/* RFC 5321 suggests 5 minutes for a command, and 10 for the end of the data. A relay is nearer than the hosts that it
 * has in mind, and all other mail waits meanwhile. */
#define COMMAND_MS 60000u
#define DATA_MS    300000u
#define QUIT_MS    2000u

enum {
    BROKEN = 0, /* no reply; the connection is closed */
    READY = 220,
    AUTHENTICATED = 235,
    COMPLETED = 250,
    CHALLENGE = 334,
    SEND_DATA = 354,
    CLOSING = 421,
    AUTHENTICATION_REQUIRED = 530,
};

static bool give_up(struct smtp *s, const char *why)
{
    if (why)
        strlcpy(s->reply, why, sizeof s->reply);
    stream_close(&s->stream);
    return false;
}

static void note_extension(struct smtp *s, char *text)
{
    const char *keyword = strsep(&text, " =");
    s->offers_starttls |= strcasecmp(keyword, "STARTTLS") == 0;
    while (text && strcasecmp(keyword, "AUTH") == 0) {
        const char *mechanism = strsep(&text, " ");
        s->offers_plain |= strcasecmp(mechanism, "PLAIN") == 0;
        s->offers_login |= strcasecmp(mechanism, "LOGIN") == 0;
    }
}

/* Returns the code. */
static int read_reply(struct smtp *s)
{
    char line[RELAY_TEXT_BYTES];
    for (bool is_first = true; stream_read_line(&s->stream, line, sizeof line); is_first = false) {
        if (strspn(line, "0123456789") != 3 || line[0] < '2' || line[0] > '5' || !strchr(" -", line[3])) {
            give_up(s, "its answer is not SMTP; check the port and --security");
            return BROKEN;
        }
        if (is_first)
            strlcpy(s->reply, line, sizeof s->reply);
        else if (line[3])
            note_extension(s, line + 4);
        if (line[3] != '-')
            return (int)strtol(s->reply, NULL, 10);
    }
    give_up(s, s->stream.error);
    return BROKEN;
}

static int exchange(struct smtp *s, const char *text, size_t bytes, uint32_t limit_ms)
{
    s->stream.deadline = shoal_in_ms(limit_ms);
    if (stream_write(&s->stream, text, bytes))
        return read_reply(s);
    give_up(s, s->stream.error);
    return BROKEN;
}

static __attribute__((format(printf, 2, 3))) int command(struct smtp *s, const char *format, ...)
{
    char line[4 * RELAY_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    const int length = vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    ASSERT(length >= 0 && (size_t)length + 2 < sizeof line && !strpbrk(line, "\r\n"));
    strlcat(line, "\r\n", sizeof line);
    return exchange(s, line, (size_t)length + 2, COMMAND_MS);
}

/* ---- the connection ---- */

static bool greet(struct smtp *s)
{
    s->offers_starttls = s->offers_plain = s->offers_login = false;
    return command(s, "EHLO [%s]", s->stream.own_address) == COMPLETED;
}

static bool secure(struct smtp *s)
{
    s->stream.deadline = shoal_in_ms(COMMAND_MS);
    return stream_start_tls(&s->stream, s->relay) || give_up(s, s->stream.error);
}

static int send_base64(struct smtp *s, const char *text, size_t bytes)
{
    unsigned char encoded[3 * RELAY_TEXT_BYTES];
    ASSERT(bytes <= 2 * RELAY_TEXT_BYTES);
    EVP_EncodeBlock(encoded, (const unsigned char *)text, (int)bytes);
    return command(s, "%s", (const char *)encoded);
}

static bool authenticate(struct smtp *s)
{
    const char *user = s->relay->user, *password = s->relay->password;
    char both[2 * RELAY_TEXT_BYTES + 1];
    if (!s->stream.ssl || strlen(user) >= RELAY_TEXT_BYTES || strlen(password) >= RELAY_TEXT_BYTES)
        return give_up(s, "the settings for authentication are invalid");
    if (s->offers_plain) {
        const int bytes = snprintf(both, sizeof both, "%c%s%c%s", 0, user, 0, password);
        return command(s, "AUTH PLAIN") == CHALLENGE && send_base64(s, both, (size_t)bytes) == AUTHENTICATED;
    }
    if (!s->offers_login)
        return give_up(s, "it offers neither AUTH PLAIN nor AUTH LOGIN");
    return command(s, "AUTH LOGIN") == CHALLENGE && send_base64(s, user, strlen(user)) == CHALLENGE &&
           send_base64(s, password, strlen(password)) == AUTHENTICATED;
}

static bool open_session(struct smtp *s)
{
    if (!stream_connect(&s->stream, s->relay))
        return give_up(s, s->stream.error);
    if (strcmp(s->relay->security, "tls") == 0 && !secure(s))
        return false;
    if (exchange(s, "", 0, COMMAND_MS) != READY || !greet(s))
        return false;
    if (!s->stream.ssl && strcmp(s->relay->security, "none") != 0) {
        if (!s->offers_starttls)
            return give_up(s, "it does not offer STARTTLS");
        if (command(s, "STARTTLS") != READY || !secure(s) || !greet(s))
            return false;
    }
    return !s->relay->user[0] || authenticate(s);
}

void smtp_init(struct smtp *s, const struct relay *relay)
{
    *s = (struct smtp){.relay = relay, .stream.fd = -1};
}

/* Keeps `reply`. */
static int say_aside(struct smtp *s, const char *line, uint32_t limit_ms)
{
    char reply[sizeof s->reply];
    memcpy(reply, s->reply, sizeof reply);
    const int code = s->stream.fd < 0 ? BROKEN : exchange(s, line, strlen(line), limit_ms);
    memcpy(s->reply, reply, sizeof reply);
    return code;
}

void smtp_quit(struct smtp *s)
{
    (void)say_aside(s, "QUIT\r\n", QUIT_MS);
    stream_close(&s->stream);
}

/* ---- one mail ---- */

/* Doubles the dot at the start of a line, and adds the line that ends the data. The caller frees it. */
static char *stuff(const char *message, size_t bytes)
{
    char *data = malloc(bytes + bytes / 2 + sizeof ".\r\n"), *to = data;
    ASSERT(bytes >= 2 && message[bytes - 1] == '\n');
    if (!data)
        return NULL;
    for (size_t i = 0; i < bytes; i++) {
        if (message[i] == '.' && (!i || message[i - 1] == '\n'))
            *to++ = '.';
        *to++ = message[i];
    }
    memcpy(to, ".\r\n", sizeof ".\r\n");
    return data;
}

static enum smtp_result judge_failure(struct smtp *s, enum smtp_stage stage, const char *to, int code)
{
    if (code == CLOSING || code == AUTHENTICATION_REQUIRED || say_aside(s, "RSET\r\n", COMMAND_MS) != COMPLETED)
        smtp_quit(s);
    if (code == AUTHENTICATION_REQUIRED)
        return SMTP_UNAVAILABLE;
    if (code == BROKEN || code == CLOSING)
        return SMTP_HELD;
    return failure_judge(&(struct smtp_failure){stage, s->reply, s->relay->from, to});
}

static enum smtp_result transfer(struct smtp *s, const char *to, const char *data)
{
    if ((s->stream.fd < 0 && !open_session(s)) || command(s, "MAIL FROM:<%s>", s->relay->from) != COMPLETED) {
        smtp_quit(s);
        return SMTP_UNAVAILABLE;
    }
    int code = command(s, "RCPT TO:<%s>", to);
    if (code / 100 != 2)
        return judge_failure(s, SMTP_AT_RECIPIENT, to, code);
    code = command(s, "DATA");
    if (code != SEND_DATA)
        return judge_failure(s, SMTP_AT_DATA, to, code);
    code = exchange(s, data, strlen(data), DATA_MS);
    return code / 100 == 2 ? SMTP_SENT : judge_failure(s, SMTP_AT_DATA, to, code);
}

enum smtp_result smtp_send(struct smtp *s, const char *to, const char *message, size_t bytes)
{
    char *data = stuff(message, bytes);
    if (!data) {
        give_up(s, "out of memory");
        return SMTP_UNAVAILABLE;
    }
    const enum smtp_result result = transfer(s, to, data);
    free(data);
    return result;
}
