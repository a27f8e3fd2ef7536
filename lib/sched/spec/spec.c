/* The stored format of a specification. */
#include <base/format.h>
#include <sched/container.h>
#include <sched/dependency.h>
#include <sched/mail.h>
#include <sched/node_ranges.h>
#include <sched/ranks.h>
#include <wire/wire.h>

#define SPEC_VERSION 1u
#define NUMBER_TAG   '#'

static void put_number(struct wire_writer *w, char key, uint32_t value)
{
    char item[sizeof "#k4294967295"];
    if (value)
        wire_put_bytes(w, item, (size_t)base_format(item, sizeof item, "%c%c%u", NUMBER_TAG, key, value) + 1);
}

uint32_t sched_spec_encode(const struct sched_spec *spec, uint8_t to[JOB_SPEC_MAX])
{
    struct wire_writer w = wire_writer(to, JOB_SPEC_MAX);
    size_t prefix_bytes = strlen(spec->prefix) + 1;
    wire_put_u8(&w, SPEC_VERSION);
    wire_put_u64(&w, spec->token);
    wire_put_u64(&w, spec->memory_bytes);
    wire_put_u64(&w, spec->timeout_ms);
    wire_put_u64(&w, spec->preferred);
    wire_put_u32(&w, spec->count);
    wire_put_u32(&w, spec->millicores);
    wire_put_u32(&w, spec->retries);
    wire_put_u32(&w, spec->per_node);
    wire_put_u32(&w, (uint32_t)spec->priority);
    wire_put_u8(&w, spec->restart);
    wire_put_u8(&w, spec->pack);
    wire_put_u8(&w, spec->named);
    wire_put_u32(&w, spec->classes);
    wire_put_u8(&w, (uint8_t)prefix_bytes);
    wire_put_bytes(&w, spec->prefix, prefix_bytes);
#define PUT_NUMBER(key, member, level) put_number(&w, key, spec->member);
    SCHED_NUMBERS(PUT_NUMBER)
    wire_put_bytes(&w, spec->items, spec->items_bytes);
    return w.failed || spec->items_bytes > SCHED_ITEMS_MAX ? 0 : (uint32_t)w.used;
}

/* The length of the leading characters that are all in the set, or all outside it. */
static uint32_t span(const char *text, const char *set, bool inside)
{
    for (uint32_t length = 0;; length++) {
        const char *match = set;
        while (*match && *match != text[length])
            match++;
        if (!text[length] || (*match != 0) != inside)
            return length;
    }
}

static bool is_file_name(const char *name)
{
    return !name[span(name, "/", false)] && (strlen(name) > 2 || name[span(name, ".", true)]);
}

static bool item_is_valid(char tag, const char *text)
{
    struct sched_dependency dependency;
    switch (tag) {
    case SCHED_NAME:
        return text[0] && !text[sched_name_span(text)] && strlen(text) <= JOB_NAME_MAX;
    case SCHED_FILE:
        return span(text, "0123456789abcdef", true) >= SCHED_HASH_CHARS && is_file_name(text + SCHED_HASH_CHARS);
    case SCHED_IMAGE:
        return span(text, "0123456789abcdef", true) >= SCHED_HASH_CHARS;
    case SCHED_PATH:
    case SCHED_STDIN:
    case SCHED_STDOUT:
    case SCHED_STDERR:
        return text[0] == '/';
    case SCHED_INDICES:
        return sched_indices_count(text) != 0;
    case SCHED_GIVEN_DIRECTORY:
        return text[0] == '/' || strcmp(text, SCHED_SCRATCH) == 0;
    case SCHED_FILE_ARG:
    case SCHED_ENV_FILE:
    case SCHED_LIST:
        return is_file_name(text);
    case SCHED_AFTER:
    case SCHED_AFTER_ANY:
    case SCHED_AFTER_START:
    case SCHED_AFTER_FAILURE:
    case SCHED_AFTER_RANK:
        return sched_dependency_read(tag, text, &dependency) && dependency.job;
    case SCHED_RANKS:
        return sched_ranks_setting(text) != JOB_RANK_SETTINGS;
    case SCHED_VOLUME:
        return !sched_volume_read(text, &(struct sched_volume){0});
    case SCHED_PORT:
        return sched_ports_read(text, &(struct sched_ports){0});
    case SCHED_MAIL_USERS:
        return sched_mail_users_are_valid(text);
    default:
        return true;
    }
}

static uint32_t *number_of(struct sched_spec *spec, char key)
{
#define FIND_NUMBER(own_key, member, level)                                                                            \
    if (key == (own_key))                                                                                              \
        return &spec->member;
    SCHED_NUMBERS(FIND_NUMBER)
    return NULL;
}

/* Moves the leading numbers from the items to their fields. An unknown one stays, for sched_spec_level(). */
static bool take_numbers(struct sched_spec *spec)
{
    if (!spec->items_bytes || spec->items[spec->items_bytes - 1])
        return false;
    while (spec->items_bytes && spec->items[0] == NUMBER_TAG) {
        uint32_t *field = number_of(spec, spec->items[1]);
        if (!field)
            break;
        uint32_t bytes = (uint32_t)strlen(spec->items) + 1;
        uint64_t value = sched_job_id(spec->items + 2);
        if (!value || value > UINT32_MAX)
            return false;
        *field = (uint32_t)value;
        spec->items += bytes;
        spec->items_bytes -= bytes;
    }
    return true;
}

static bool items_are_valid(const struct sched_spec *spec)
{
    uint32_t dependencies = 0;
    if (spec->items_bytes > SCHED_LARGE_ITEMS_MAX)
        return false;
    for (const char *at = spec->items; at < spec->items + spec->items_bytes; at += strlen(at) + 1) {
        if (sched_tag_is_dependency(at[0]))
            dependencies++;
        if (!at[0] || !item_is_valid(at[0], at + 1) || dependencies > SCHED_DEPENDENCIES_MAX)
            return false;
    }
    return sched_item_next(spec, SCHED_NAME, NULL) &&
           (sched_item_next(spec, SCHED_ARG, NULL) || sched_item_next(spec, SCHED_FILE_ARG, NULL) ||
            sched_item_next(spec, SCHED_IMAGE, NULL));
}

bool sched_spec_decode(const void *from, uint32_t bytes, struct sched_spec *spec)
{
    struct wire_reader r = wire_reader(from, bytes);
    if (wire_get_u8(&r) != SPEC_VERSION)
        return false;
    *spec = (struct sched_spec){0};
    spec->token = wire_get_u64(&r);
    spec->memory_bytes = wire_get_u64(&r);
    spec->timeout_ms = wire_get_u64(&r);
    spec->preferred = wire_get_u64(&r);
    spec->count = wire_get_u32(&r);
    spec->millicores = wire_get_u32(&r);
    spec->retries = wire_get_u32(&r);
    spec->per_node = wire_get_u32(&r);
    spec->priority = (int32_t)wire_get_u32(&r);
    spec->restart = wire_get_u8(&r);
    spec->pack = wire_get_u8(&r);
    spec->named = wire_get_u8(&r);
    spec->classes = wire_get_u32(&r);
    uint32_t prefix_bytes = wire_get_u8(&r);
    spec->prefix = (const char *)wire_take(&r, prefix_bytes);
    spec->items_bytes = (uint32_t)wire_left(&r);
    spec->items = (const char *)wire_take(&r, spec->items_bytes);
    return wire_done(&r) && prefix_bytes && !spec->prefix[prefix_bytes - 1] && spec->count &&
           spec->count <= JOB_TASKS_MAX && spec->restart <= JOB_RESTART_ALWAYS && take_numbers(spec) &&
           spec->undo <= SCHED_UNDO_NEVER && items_are_valid(spec);
}

static uint32_t level_of_tag(char tag)
{
    switch (tag) {
    case SCHED_NAME:
    case SCHED_ARG:
    case SCHED_FILE_ARG:
    case SCHED_FILE:
    case SCHED_ENV:
    case SCHED_DIRECTORY:
    case SCHED_REQUIRE:
    case SCHED_AVOID:
    case SCHED_AFTER:
    case SCHED_AFTER_ANY:
    case SCHED_IMAGE:
    case SCHED_LIST:
    case SCHED_PATH:
    case SCHED_HEALTH:
    case SCHED_CRON:
    case SCHED_ENV_FILE:
    case SCHED_STDIN:
    case SCHED_STDOUT:
    case SCHED_STDERR:
    case SCHED_TITLE:
    case SCHED_NOTE:
    case SCHED_INDICES:
    case SCHED_CALLER:
    case SCHED_GIVEN_DIRECTORY:
    case SCHED_AFTER_START:
    case SCHED_AFTER_FAILURE:
    case SCHED_AFTER_RANK:
    case SCHED_PARTITION:
    case SCHED_RANKS:
    case SCHED_KNOWN:
    case SCHED_VOLUME:
    case SCHED_PORT:
    case SCHED_LICENSES:
    case SCHED_PREFERRED:
    case SCHED_MAIL_USERS:
        return LEVEL_PREVIOUS_RELEASE;
    default:
        return SCHED_LEVEL_UNKNOWN;
    }
}

uint32_t sched_spec_level(const struct sched_spec *spec)
{
    uint32_t level = LEVEL_PREVIOUS_RELEASE;
#define RAISE_LEVEL(key, member, own)                                                                                  \
    if (spec->member && level < (own))                                                                                 \
        level = (own);
    SCHED_NUMBERS(RAISE_LEVEL)
    SCHED_EACH_ITEM(item, spec, 0)
    {
        uint32_t own = level_of_tag(sched_item_tag(item));
        if (own > level)
            level = own;
    }
    return level;
}

const char *sched_item_next(const struct sched_spec *spec, char tag, const char *item)
{
    const char *at = item ? item + strlen(item) + 1 : spec->items, *end = spec->items + spec->items_bytes;
    if (tag && spec->index && spec->index->items == spec->items) {
        if (!item)
            at = at + spec->index->first[(uint8_t)tag];
        end = spec->items + spec->index->end[(uint8_t)tag];
    }
    for (; at < end; at += strlen(at) + 1)
        if (!tag || at[0] == tag)
            return at + 1;
    return NULL;
}

bool sched_same_items(const struct sched_spec *a, const struct sched_spec *b, char tag)
{
    for (const char *x = NULL, *y = NULL;;) {
        x = sched_item_next(a, tag, x);
        y = sched_item_next(b, tag, y);
        if (!x || !y)
            return x == y;
        if (strcmp(x, y) != 0)
            return false;
    }
}

bool sched_spec_has_dependency(const struct sched_spec *spec)
{
    return sched_dependency_next(spec, NULL);
}

static void put_word(struct wire_writer *w, const char *word)
{
    bool quoted = !word[0] || word[span(word, " \t\n'\"\\|&;<>()$`*?[#~", false)];
    wire_put_bytes(w, " ", w->used != 0);
    wire_put_bytes(w, "'", quoted);
    for (; *word; word++) {
        if (*word == '\'')
            wire_put_bytes(w, "'\\''", 4);
        else
            wire_put_u8(w, (uint8_t)*word < ' ' ? ' ' : (uint8_t)*word);
    }
    wire_put_bytes(w, "'", quoted);
}

void sched_spec_command(const struct sched_spec *spec, char *to, uint32_t capacity)
{
    struct wire_writer w = wire_writer(to, capacity - sizeof "...");
    SCHED_EACH_ITEM(item, spec, 0)
    {
        if (sched_item_tag(item) == SCHED_ARG || sched_item_tag(item) == SCHED_FILE_ARG)
            put_word(&w, item);
        if (w.failed)
            break;
    }
    to[w.used] = 0;
    if (w.failed)
        memcpy(to + w.used, "...", sizeof "...");
}

const char *sched_spec_note(const struct sched_spec *spec, const char *key)
{
    const size_t length = strlen(key);
    SCHED_EACH_ITEM(note, spec, SCHED_NOTE)
    {
        if (span(note, "=", false) == length && note[length] && memcmp(note, key, length) == 0)
            return note + length + 1;
    }
    return NULL;
}

const char *sched_spec_directory(const struct sched_spec *spec)
{
    const char *given = sched_item_next(spec, SCHED_GIVEN_DIRECTORY, NULL);
    return given ? given : sched_item_next(spec, SCHED_DIRECTORY, NULL);
}

const char *sched_spec_health(const struct sched_spec *spec)
{
    const char *line = sched_item_next(spec, SCHED_HEALTH, NULL);
    return line && strcmp(line, SCHED_NONE) != 0 ? line : NULL;
}

const char *sched_restart_text(uint32_t restart)
{
    if (restart == JOB_RESTART_NEVER)
        return "never";
    return restart == JOB_RESTART_ON_FAILURE ? "on-failure" : "always";
}

const char *sched_undo_text(uint32_t undo)
{
    if (undo == SCHED_UNDO_AUTO)
        return "auto";
    return undo == SCHED_UNDO_ALWAYS ? "always" : "never";
}

uint64_t sched_job_id(const char *word)
{
    uint64_t id = 0;
    for (; *word >= '0' && *word <= '9' && id < UINT64_MAX / 10; word++)
        id = id * 10 + (uint64_t)(*word - '0');
    return *word ? 0 : id;
}

uint32_t sched_name_span(const char *text)
{
    return span(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-", true);
}

bool sched_spec_forbids_requeue(const struct sched_spec *spec)
{
    return !spec->rerun_lost && sched_spec_note(spec, SCHED_NOTE_SLURM) && !sched_spec_note(spec, SCHED_NOTE_PROTECTED);
}
