/* `access mail`. */
#include "access.h"
#include "credentials/enrolment.h"
#include "message.h"
#include "queue.h"
#include "smtp.h"

#include <cli/options.h>
#include <control/events.h>
#include <err.h>
#include <os/account.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define AUTHORITIES_BYTES_MAX 60000u /* leaves space in a large value for the other settings */
#define FILE_BYTES_MAX        (1u << 20)
#define TIME_BYTES            24u

static const char usage[] =
    "usage: access mail relay HOST[:PORT] --domain DOMAIN [OPTION...]   send the mail about jobs through this relay\n"
    "           --security starttls|tls|none    the default is starttls\n"
    "           --authority FILE                the PEM certificates that may vouch for the relay\n"
    "           --user NAME                     log in, with the password on stdin\n"
    "           --from ADDRESS                  the default is shoal@DOMAIN\n"
    "       access mail off                     forget the relay, and delete the mail that waits\n"
    "       access mail test ADDRESS            send a mail now, and print the relay's answer\n"
    "       access mail status [--json]         show the relay, the size of the queue and the last error\n"
    "       access mail queue [--json]          list the mail that waits\n"
    "       access mail drop OWNER              delete an owner's mail that waits\n";

static struct control control;

static void require(err_t error)
{
    if (error)
        errx(error == E_INVALID ? 2 : 1, "%s", control.error);
}

/* Returns the operands. */
static char **parse(char **words, const struct cli_option *options, int operands)
{
    struct cli_parser p = {.min = operands, .max = operands};
    if (!cli_parse(&p, options, words))
        exit(cli_usage(&p, usage));
    require(enrolment_begin(&control));
    return p.operands;
}

/* ---- settings ---- */

static char *read_authorities(const char *path)
{
    FILE *file = fopen(path, "r");
    char *text = malloc(FILE_BYTES_MAX + 1);
    if (!file || !text)
        err(1, "%s", path);
    const size_t bytes = fread(text, 1, FILE_BYTES_MAX, file);
    if (ferror(file))
        err(1, "%s", path);
    fclose(file);
    text[bytes] = 0;
    char *certificates = stream_extract_certificates(text);
    free(text);
    if (!certificates)
        errx(2, "%s has no certificate in PEM format", path);
    if (bytes == FILE_BYTES_MAX || strlen(certificates) > AUTHORITIES_BYTES_MAX)
        errx(2, "%s has more than %u bytes of certificates; give only the relay's authority", path,
             AUTHORITIES_BYTES_MAX);
    return certificates;
}

static const char *read_password(void)
{
    static char line[RELAY_TEXT_BYTES + 2];
    if (fgets(line, sizeof line, stdin))
        line[strcspn(line, "\r\n")] = 0;
    if (!line[0] || strlen(line) >= RELAY_TEXT_BYTES)
        errx(2, "--user needs a password of 1 to %u bytes on standard input", RELAY_TEXT_BYTES - 1);
    return line;
}

static void read_place(struct relay *relay, const char *place)
{
    static char host[RELAY_TEXT_BYTES];
    const size_t length = strcspn(place, ":");
    uint64_t port;
    if (!sched_mail_domain_is_valid(place, length) ||
        (place[length] && (!cli_read_number(place + length + 1, &port) || !port || port > UINT16_MAX)))
        errx(2, "'%s' is not HOST or HOST:PORT", place);
    relay->host = memcpy(host, place, length);
    relay->port = strcmp(relay->security, "tls") == 0 ? "465" : "25";
    if (place[length])
        relay->port = place + length + 1;
}

static void check_security(const struct relay *relay, bool has_authority)
{
    const bool is_plain = strcmp(relay->security, "none") == 0;
    if (!is_plain && strcmp(relay->security, "starttls") != 0 && strcmp(relay->security, "tls") != 0)
        errx(2, "--security is starttls, tls or none");
    if (is_plain && (relay->user[0] || has_authority))
        errx(2, "--user and --authority need TLS, so they cannot be combined with --security none");
    if (!is_plain && !has_authority)
        errx(2, "TLS needs --authority FILE to verify the relay; --security none sends mail in the clear");
    if (strlen(relay->user) >= RELAY_TEXT_BYTES)
        errx(2, "--user has at most %u bytes", RELAY_TEXT_BYTES - 1);
}

static void set_relay(char **words)
{
    struct relay relay = {.security = "starttls", .from = "shoal", .user = "", .password = "", .authorities = ""};
    char from[RELAY_TEXT_BYTES], *authorities = NULL;
    const char *authority = NULL;
    const struct cli_option access_mail_relay_options[] = {
        CLI_TEXT("domain", 0, &relay.domain), CLI_TEXT("security", 0, &relay.security),
        CLI_TEXT("authority", 0, &authority), CLI_TEXT("user", 0, &relay.user),
        CLI_TEXT("from", 0, &relay.from),     CLI_END,
    };
    read_place(&relay, parse(words, access_mail_relay_options, 1)[0]);
    check_security(&relay, authority);
    if (!relay.domain || !sched_mail_domain_is_valid(relay.domain, strlen(relay.domain)))
        errx(2, "--domain needs the domain of the accounts' addresses, such as example.org");
    if (!relay.from[0] || !relay_address(&relay, control.cluster, OWNER_ADMIN, relay.from, from))
        errx(2, "--from needs a mail address");
    relay.from = from;
    if (authority)
        relay.authorities = authorities = read_authorities(authority);
    if (relay.user[0])
        relay.password = read_password();
    require(relay_store(&control, &relay));
    free(authorities);
    printf("Mail about jobs now goes through %s:%s. Try it with `access mail test ADDRESS`.\n", relay.host, relay.port);
}

static void send_test(char **words)
{
    const char *recipient = parse(words, NULL, 1)[0];
    char address[RELAY_TEXT_BYTES], id[RELAY_TEXT_BYTES + 48], *message;
    const uint64_t now_s = (uint64_t)time(NULL);
    struct relay relay;
    struct smtp smtp;
    size_t bytes;
    require(relay_load(&control, &relay));
    if (!recipient[0] || !relay_address(&relay, control.cluster, OWNER_ADMIN, recipient, address))
        errx(2, "that is no mail address");
    snprintf(id, sizeof id, "test.%llx.%llx@%s", (unsigned long long)now_s, (unsigned long long)shoal_now_ns(),
             relay.domain);
    FILE *out = open_memstream(&message, &bytes);
    if (out)
        message_write_test(out, &(struct envelope){relay.from, address, id, now_s});
    if (!out || fclose(out) != 0)
        errx(1, "out of memory");
    smtp_init(&smtp, &relay);
    const enum smtp_result result = smtp_send(&smtp, address, message, bytes);
    smtp_quit(&smtp);
    if (result != SMTP_SENT)
        errx(1, "%s:%s has not taken the mail for %s: %s", relay.host, relay.port, address, smtp.reply);
    printf("%s:%s has taken the mail for %s: %s\n", relay.host, relay.port, address, smtp.reply);
    free(message);
    relay_free(&relay);
}

/* ---- the queue ---- */

static const char *owner_text(uint32_t user, char name[ACCOUNT_NAME_MAX + 1])
{
    if (!user_is_account(user))
        return user == OWNER_ADMIN ? "admin" : "user";
    if (os_account_name(control.cluster, user, name))
        snprintf(name, ACCOUNT_NAME_MAX + 1, "%u", user);
    return name;
}

static const char *time_text(uint64_t time_s, char text[TIME_BYTES])
{
    struct tm fields;
    const time_t time = (time_t)(uint32_t)time_s;
    return time_s && strftime(text, TIME_BYTES, "%Y-%m-%d %H:%M:%S", gmtime_r(&time, &fields)) ? text : "never";
}

struct dropping {
    const char *owner; /* NULL: all */
    uint32_t count;
    struct removal removal;
};

static err_t drop_notice(const char *key, const void *value, uint32_t bytes, void *context)
{
    struct dropping *d = context;
    uint32_t user;
    if (d->owner && (!sched_notice_key_read(key, &(uint64_t){0}, &user) ||
                     strcmp(owner_text(user, (char[ACCOUNT_NAME_MAX + 1]){0}), d->owner) != 0))
        return E_OK;
    d->count++;
    return removal_add(&d->removal, key);
}

static void drop_notices(const char *owner)
{
    struct dropping d = {.owner = owner, .removal.control = &control};
    require(queue_each(&control, drop_notice, &d));
    require(removal_flush(&d.removal));
    printf("Deleted %u waiting mail%s.\n", d.count, d.count == 1 ? "" : "s");
}

static void drop(char **words)
{
    drop_notices(parse(words, NULL, 1)[0]);
}

static void turn_off(char **words)
{
    parse(words, NULL, 0);
    require(relay_remove(&control));
    drop_notices(NULL);
}

static bool wants_json(char **words)
{
    bool as_json = false;
    const struct cli_option access_mail_options[] = {CLI_FLAG("json", 0, &as_json), CLI_END};
    parse(words, access_mail_options, 0);
    return as_json;
}

struct listing {
    const struct relay *relay;
    struct json *json; /* NULL: a table */
};

static err_t list_notice(const char *key, const void *value, uint32_t bytes, void *context)
{
    const struct listing *l = context;
    char name[ACCOUNT_NAME_MAX + 1], address[RELAY_TEXT_BYTES], subject[SUBJECT_BYTES];
    struct mail_notice notice;
    uint32_t user;
    if (!sched_notice_key_read(key, &(uint64_t){0}, &user) || !sched_notice_decode(value, bytes, &notice))
        return E_OK; /* the sender deletes it */
    const bool has_address = relay_address(l->relay, control.cluster, user, notice.recipient, address);
    if (!l->json) {
        printf("%-19s  %-12s %-28s %s\n", time_text(notice.time_s, (char[TIME_BYTES]){0}), owner_text(user, name),
               has_address ? address : "-", message_subject(&notice, subject));
        return E_OK;
    }
    json_object(l->json, NULL);
    json_uint(l->json, "time", notice.time_s);
    json_uint(l->json, "job", notice.job);
    json_string(l->json, "owner", owner_text(user, name));
    json_string(l->json, "to", has_address ? address : NULL);
    json_string(l->json, "subject", message_subject(&notice, subject));
    json_end(l->json);
    return E_OK;
}

static void list_queue(char **words)
{
    struct json json = {.out = stdout};
    struct relay relay;
    struct listing listing = {&relay, wants_json(words) ? &json : NULL};
    require(relay_load(&control, &relay));
    if (listing.json)
        json_array(&json, NULL);
    else
        printf("%-19s  %-12s %-28s %s\n", "SINCE (UTC)", "OWNER", "TO", "SUBJECT");
    require(queue_each(&control, list_notice, &listing));
    if (listing.json)
        json_end(&json);
    relay_free(&relay);
}

static err_t count_notice(const char *key, const void *value, uint32_t bytes, void *count)
{
    ++*(uint32_t *)count;
    return E_OK;
}

static void write_status(const struct relay *relay, uint32_t waiting, const struct relay_report *report)
{
    struct json j = {.out = stdout};
    json_object(&j, NULL);
    json_string(&j, "host", relay->host);
    json_uint(&j, "port", strtoul(relay->port, NULL, 10));
    json_string(&j, "security", relay->security);
    json_string(&j, "user", relay->user[0] ? relay->user : NULL);
    json_string(&j, "domain", relay->domain);
    json_string(&j, "from", relay->from);
    json_uint(&j, "waiting", waiting);
    json_uint(&j, "last_sent", report->sent_s);
    json_uint(&j, "last_error_time", report->error_s);
    json_string(&j, "last_error", report->error_s ? report->error : NULL);
    json_end(&j);
}

static void show_status(char **words)
{
    const bool as_json = wants_json(words);
    char time[TIME_BYTES];
    struct relay_report report;
    struct relay relay;
    uint32_t waiting = 0;
    require(relay_load(&control, &relay));
    require(queue_each(&control, count_notice, &waiting));
    relay_report_load(&control, &report);
    if (as_json) {
        write_status(&relay, waiting, &report);
    } else {
        printf("relay       %s:%s\nsecurity    %s\n", relay.host, relay.port, relay.security);
        if (relay.user[0])
            printf("user        %s\n", relay.user);
        printf("domain      %s\nfrom        %s\nwaiting     %u of at most %u\n", relay.domain, relay.from, waiting,
               MAIL_QUEUE_MAX);
        printf("last sent   %s%s\n", time_text(report.sent_s, time), report.sent_s ? " UTC" : "");
        if (report.error_s)
            printf("last error  %s UTC: %s\n", time_text(report.error_s, time), report.error);
    }
    relay_free(&relay);
}

int mail_main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(char **words);
        bool changes;
    } commands[] = {{"relay", set_relay, true},     {"off", turn_off, true},      {"test", send_test, false},
                    {"status", show_status, false}, {"queue", list_queue, false}, {"drop", drop, true}};
    control_open(&control, shoal_cluster(), DEADLINE_NEVER);
    if (argc == 1 && strcmp(argv[0], "--help") == 0)
        return fputs(usage, stdout) == EOF;
    for (size_t i = 0; argc > 0 && i < COUNT_OF(commands); i++) {
        if (strcmp(argv[0], commands[i].name) != 0)
            continue;
        commands[i].run(argv + 1);
        if (commands[i].changes)
            control_event_report_command(0, argc + 2, argv - 2);
        return fflush(stdout) != 0;
    }
    fputs(usage, stderr);
    return 2;
}
