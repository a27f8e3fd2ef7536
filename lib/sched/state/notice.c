/* The stored format of a notice, which the scheduler and the sender share. */
#include "stored.h"

#define NOTICE_FIELDS(FIELD)                                                                                           \
    FIELD(16, notice->type)                                                                                            \
    FIELD(8, notice->scope)                                                                                            \
    FIELD(8, notice->outcome.state)                                                                                    \
    FIELD(8, notice->outcome.status)                                                                                   \
    FIELD(8, notice->outcome.signal)                                                                                   \
    FIELD(8, notice->lowest_status)                                                                                    \
    FIELD(8, notice->has_requeued)                                                                                     \
    FIELD(64, notice->job)                                                                                             \
    FIELD(64, notice->time_s)                                                                                          \
    FIELD(64, notice->element_id)                                                                                      \
    FIELD(32, notice->index)                                                                                           \
    FIELD(32, notice->seconds) FIELD(32, notice->count) FIELD(32, notice->succeeded) FIELD(32, notice->failed)

static void put_text(struct wire_writer *w, const char *text)
{
    static_assert(JOB_TEXT_MAX == UINT8_MAX && MAIL_USERS_BYTES == UINT8_MAX, "the length is one byte");
    const uint8_t length = strlen(text) < UINT8_MAX ? (uint8_t)strlen(text) : UINT8_MAX;
    wire_put_u8(w, length);
    wire_put_bytes(w, text, length);
    wire_put_u8(w, 0);
}

/* NULL: it is malformed. */
static const char *get_text(struct wire_reader *r)
{
    const size_t length = wire_get_u8(r);
    const char *text = (const char *)wire_take(r, length + 1);
    return r->failed || text[length] ? NULL : text;
}

uint32_t sched_notice_encode(const struct mail_notice *notice, uint8_t to[MAIL_NOTICE_BYTES])
{
    struct wire_writer w = wire_writer(to, MAIL_NOTICE_BYTES);
    wire_put_u8(&w, RECORD_VERSION);
    NOTICE_FIELDS(PUT)
    put_text(&w, notice->recipient);
    put_text(&w, notice->name);
    ASSERT(!w.failed);
    return (uint32_t)w.used;
}

bool sched_notice_decode(const void *from, uint32_t bytes, struct mail_notice *notice)
{
    struct wire_reader r = wire_reader(from, bytes);
    const uint32_t version = wire_get_u8(&r);
    NOTICE_FIELDS(GET)
    notice->recipient = get_text(&r);
    notice->name = get_text(&r);
    return version == RECORD_VERSION && wire_done(&r) && notice->recipient && notice->name &&
           notice->scope <= MAIL_OF_ELEMENT && notice->outcome.state < OUTCOME_STATES;
}

bool sched_notice_key_read(const char *key, uint64_t *serial_out, uint32_t *user_out)
{
    return record_key_read(key, serial_out, user_out) == 'm' && *user_out <= OWNER_USER_ROLE;
}
