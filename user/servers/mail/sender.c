/* The sender runs on the leader, and only while the cluster has a relay. It works in rounds: it reads the queue, sends
 * what is due over one connection, and waits for a change.
 *
 * A notice is deleted only after the relay has taken its mail or refused its recipient. So a sender that is lost in
 * between causes a duplicate, and so do two senders during a change of the leader. Nothing else needs them to exclude
 * each other.
 *
 * The sender is part of /bin/access, so that the image holds OpenSSL once. */
#include "access.h"
#include "listener/review.h"
#include "message.h"
#include "outbox.h"
#include "queue.h"
#include "smtp.h"
#include <mail/sender.h>

#include <base/compare.h>
#include <idl/cluster.h>
#include <os/log.h>
#include <os/syscall.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define LOOK_MS         2000u /* for another leader, or other settings */
#define END_MS          100u  /* for which the listener waits to learn whether the sender has ended */
#define ROUND_MS        5000u /* after which an owner with new notices gets its turn */
#define REST_MS         200u  /* between rounds, and a millisecond more for each notice that was read */
#define RETRY_MS        1000u /* after a failure of the relay; it doubles */
#define RETRY_MAX_MS    60000u
#define REPORT_REPEAT_S 60u

static struct control control;
static struct outbox outbox;
static struct relay_report report, stored_report;

static uint64_t now_ms(void)
{
    return shoal_now_ns() / 1000000;
}

/* It changes with the relay's settings. 0: this node should have no sender. */
static uint64_t revision_to_serve(void)
{
    return revision_if_leading(MAIL_RELAY_KEY);
}

void sender_supervise(void)
{
    static struct spawned sender;
    struct spawn spawn = {.arguments = (char *[]){ACCESS_PROGRAM, SENDER_OPTION, NULL}};
    struct spawn_end end;
    if (sender.control) {
        const err_t err = os_spawn_wait(&sender, shoal_in_ms(END_MS), &end);
        if (err == E_TIMED_OUT || err == E_UNKNOWN)
            return;
        os_handle_close(sender.control);
        sender.control = HANDLE_NONE;
    }
    if (revision_to_serve() && role_spawn_admin(&spawn, &sender))
        sender.control = HANDLE_NONE;
}

/* ---- the report ---- */

static void note_error(const char *subject, const char *verdict, const char *cause)
{
    char error[RELAY_ERROR_BYTES];
    snprintf(error, sizeof error, "%s %s: %s", subject, verdict, cause);
    if (strcmp(error, report.error) != 0 || report.sent_s > report.error_s)
        os_log_warning("mail: %s", error);
    strlcpy(report.error, error, sizeof report.error);
    report.error_s = (uint64_t)time(NULL);
}

/* Times that merely advance are stored once a minute. */
static void store_report(void)
{
    if (strcmp(report.error, stored_report.error) == 0 &&
        (report.sent_s > report.error_s) == (stored_report.sent_s > stored_report.error_s) &&
        report.sent_s - stored_report.sent_s < REPORT_REPEAT_S &&
        report.error_s - stored_report.error_s < REPORT_REPEAT_S)
        return;
    relay_report_store(&control, &report);
    stored_report = report;
}

/* ---- one mail ---- */

/* NULL: out of memory. */
static char *compose(const struct relay *relay, struct outbox_mail mail, const char *address, size_t *bytes_out)
{
    const struct mail_notice **notices = calloc(mail.count, sizeof(const struct mail_notice *));
    const struct outbox_entry *entry = mail.route->first;
    char *message = NULL, id[SCHED_KEY_MAX + 48 + RELAY_TEXT_BYTES];
    FILE *out = notices ? open_memstream(&message, bytes_out) : NULL;
    if (!out) {
        free(notices);
        return NULL;
    }
    snprintf(id, sizeof id, "%s.%llx.%u@%s", entry->key + strlen(MAIL_QUEUE_PREFIX),
             (unsigned long long)entry->notice.time_s, mail.count, relay->domain);
    for (uint32_t i = 0; i < mail.count; i++, entry = entry->next)
        notices[i] = &entry->notice;
    message_write(out, &(struct envelope){relay->from, address, id, notices[mail.count - 1]->time_s}, notices,
                  mail.count);
    free(notices);
    const bool has_failed = ferror(out);
    if (fclose(out) == 0 && !has_failed)
        return message;
    free(message);
    return NULL;
}

static enum smtp_result deliver(struct smtp *smtp, struct outbox_mail mail)
{
    const struct relay *relay = smtp->relay;
    const struct outbox_route *route = mail.route;
    char address[RELAY_TEXT_BYTES];
    size_t bytes;
    if (!relay_address(relay, control.cluster, route->owner->user, route->recipient, address)) {
        snprintf(address, sizeof address, "job %llu", (unsigned long long)route->first->notice.job);
        note_error(address, "has no valid recipient", "it needs --mail-user");
        /* An account's name may be unreadable only for now. */
        return user_is_account(route->owner->user) && !route->recipient[0] ? SMTP_DEFERRED : SMTP_REFUSED;
    }
    char *message = compose(relay, mail, address, &bytes);
    const enum smtp_result result = message ? smtp_send(smtp, address, message, bytes) : SMTP_UNAVAILABLE;
    if (result == SMTP_SENT)
        report.sent_s = larger((uint64_t)time(NULL), report.error_s + 1);
    else if (result == SMTP_UNAVAILABLE)
        note_error(relay->host, "takes no mail", message ? smtp->reply : "out of memory");
    else
        note_error(address, result == SMTP_REFUSED ? "was refused" : "was put off", smtp->reply);
    free(message);
    return result;
}

static err_t delete_notices(struct outbox_mail mail)
{
    struct removal removal = {.control = &control};
    const struct outbox_entry *entry = mail.route->first;
    err_t err = E_OK;
    for (uint32_t i = 0; !err && i < mail.count; i++, entry = entry->next)
        err = removal_add(&removal, entry->key);
    if (err)
        return err;
    return removal_flush(&removal);
}

/* False: the round must end, and the next one wait. */
static bool send_mail(struct smtp *smtp, struct outbox_mail mail)
{
    const enum smtp_result result = deliver(smtp, mail);
    if (result == SMTP_UNAVAILABLE)
        return false;
    if (result == SMTP_HELD) {
        outbox_hold(&outbox, mail, now_ms());
        return true;
    }
    if (result == SMTP_DEFERRED && outbox_defer(&outbox, mail, now_ms()))
        return true;
    if (result == SMTP_DEFERRED)
        note_error(mail.route->recipient[0] ? mail.route->recipient : "an account's address", "was given up",
                   "it was put off for 5 days");
    const err_t err = delete_notices(mail);
    outbox_settle(&outbox, mail, now_ms());
    return !err;
}

/* ---- rounds ---- */

static err_t add_notice(const char *key, const void *value, uint32_t bytes, void *removal)
{
    const err_t err = outbox_add(&outbox, key, value, bytes);
    if (err != E_CORRUPT)
        return err;
    note_error(key, "was deleted", "it is malformed");
    return removal_add(removal, key);
}

static bool read_queue(void)
{
    struct removal malformed = {.control = &control};
    outbox_clear(&outbox);
    if (queue_each(&control, add_notice, &malformed) || removal_flush(&malformed))
        return false;
    outbox_prune(&outbox, now_ms());
    return true;
}

/* False: the relay or the cluster has failed. Otherwise it sets *due_ms_out. */
static bool send_due_mail(uint64_t *due_ms_out)
{
    const uint64_t end_ms = now_ms() + ROUND_MS;
    struct outbox_mail mail;
    struct relay relay;
    struct smtp smtp;
    uint64_t at_ms = now_ms();
    *due_ms_out = outbox_next(&outbox, at_ms, &mail);
    if (*due_ms_out > at_ms)
        return true;
    if (relay_load(&control, &relay))
        return false;
    smtp_init(&smtp, &relay);
    bool works;
    do {
        works = send_mail(&smtp, mail);
        at_ms = now_ms();
        if (works)
            *due_ms_out = outbox_next(&outbox, at_ms, &mail);
    } while (works && *due_ms_out <= at_ms && at_ms < end_ms);
    smtp_quit(&smtp);
    relay_free(&relay);
    return works;
}

struct position {
    uint64_t revision; /* 0: unknown */
    uint32_t part;
};

/* With an unknown position, it only learns the present one. */
static err_t watch_queue(struct position *p, uint64_t deadline)
{
    uint8_t changes[CLUSTER_WATCH_NEXT_CHANGES_MAX];
    uint64_t oldest;
    uint32_t bytes;
    return cluster_watch_next(control.cluster, deadline, CLUSTER_WATCH_KEYS, p->revision, p->part, MAIL_QUEUE_PREFIX,
                              &p->revision, &p->part, &oldest, changes, sizeof changes, &bytes);
}

/* Blocks until `due_ms` or until the settings change. With a position, a change of the queue ends it too. */
static void await_work(uint64_t revision, const struct position *from, uint64_t due_ms)
{
    for (uint64_t at_ms = now_ms(); at_ms < due_ms && revision_to_serve() == revision; at_ms = now_ms()) {
        const uint64_t wait_ms = smaller(due_ms - at_ms, LOOK_MS);
        if (!from)
            usleep((useconds_t)wait_ms * 1000);
        else if (watch_queue(&(struct position){from->revision, from->part}, shoal_in_ms(wait_ms)) != E_TIMED_OUT)
            return;
    }
}

int sender_main(int argc, char **argv)
{
    uint64_t revision, last_revision = 0, retry_ms = 0;
    control_open(&control, shoal_cluster(), DEADLINE_NEVER);
    relay_report_load(&control, &report);
    stored_report = report;
    for (;; last_revision = revision) {
        revision = revision_to_serve();
        if (!revision)
            break;
        struct position position = {0};
        uint64_t due_ms = 0;
        if (revision != last_revision) {
            outbox_retry_now(&outbox);
            retry_ms = 0;
        }
        const bool works =
            !watch_queue(&position, shoal_in_ms(CLUSTER_LIMIT_MS)) && read_queue() && send_due_mail(&due_ms);
        store_report();
        retry_ms = works ? 0 : smaller(larger(2 * retry_ms, RETRY_MS), RETRY_MAX_MS);
        await_work(revision, NULL, now_ms() + larger(retry_ms, REST_MS + outbox.count));
        if (works)
            await_work(revision, &position, due_ms);
    }
    return 0;
}
