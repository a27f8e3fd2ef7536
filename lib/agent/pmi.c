/* PMI-1, by which an MPI library learns its rank and exchanges addresses with the others. Each request and each answer
 * is one line of KEY=VALUE words, the first of which is `cmd`. */
#include "barrier.h"

#include <base/format.h>
#include <string.h>

#define NAME_BYTES  256u
#define MAPPING_KEY "PMI_process_mapping"

struct pmi_request {
    struct agent_world *world;
    uint32_t index, rank;
    const char *line;
    struct agent_pmi_answer *answer;
};

#define ANSWER(r, ...) base_format((r)->answer->text, sizeof(r)->answer->text, __VA_ARGS__)

/* Copies the value of a word of the request. False: it is missing or too long. */
static bool field(const char *line, const char *key, char *to, size_t capacity)
{
    const size_t key_length = strlen(key);
    for (size_t length;; line += length) {
        line += strspn(line, " \n");
        if (!*line)
            return false;
        length = strcspn(line, " \n");
        if (strncmp(line, key, key_length) == 0 && line[key_length] == '=')
            return (size_t)base_format(to, capacity, "%.*s", (int)(length - key_length - 1), line + key_length + 1) <
                   capacity;
    }
}

static void on_init(const struct pmi_request *r)
{
    char version[8];
    const bool is_known = field(r->line, "pmi_version", version, sizeof version) && strcmp(version, "1") == 0;
    agent_world_begin(r->world, r->index, AGENT_FOR_PMI);
    ANSWER(r, "cmd=response_to_init pmi_version=1 pmi_subversion=1 rc=%d\n", is_known ? 0 : -1);
}

static void on_maxes(const struct pmi_request *r)
{
    ANSWER(r, "cmd=maxes kvsname_max=%u keylen_max=%u vallen_max=%u\n", NAME_BYTES, AGENT_PMI_KEY_BYTES,
           AGENT_PMI_VALUE_BYTES);
}

static void on_name(const struct pmi_request *r)
{
    ANSWER(r, "cmd=my_kvsname kvsname=%s\n", r->world->name);
}

static void on_universe(const struct pmi_request *r)
{
    ANSWER(r, "cmd=universe_size size=%u\n", agent_plan(r->world->agent)->layout.ranks);
}

static void on_barrier(const struct pmi_request *r)
{
    if (world_enter_barrier(r->world, r->index))
        return;
    r->answer->failure = 1;
    ANSWER(r, "rank %u entered a PMI barrier twice; does it run two MPI programs at once?", r->rank);
}

static void on_put(const struct pmi_request *r)
{
    char key[AGENT_PMI_KEY_BYTES], value[AGENT_PMI_VALUE_BYTES];
    if (!field(r->line, "key", key, sizeof key) || !field(r->line, "value", value, sizeof value)) {
        ANSWER(r, "cmd=put_result rc=-1 msg=invalid_key_or_value\n");
        return;
    }
    agent_keys_put(&r->world->new_keys, key, value);
    ANSWER(r, "cmd=put_result rc=0 msg=success\n");
}

/* Without a mapping, MPICH compares host names instead. */
static const char *value_of(struct agent_world *w, const char *key, char mapping[AGENT_PMI_VALUE_BYTES])
{
    if (strcmp(key, MAPPING_KEY) == 0)
        return agent_layout_describe(&agent_plan(w->agent)->layout, mapping, AGENT_PMI_VALUE_BYTES) ? mapping : NULL;
    const char *value = agent_keys_get(&w->new_keys, key);
    if (value)
        return value;
    return agent_keys_get(&w->keys, key);
}

static void on_get(const struct pmi_request *r)
{
    char key[AGENT_PMI_KEY_BYTES], mapping[AGENT_PMI_VALUE_BYTES];
    const char *value = field(r->line, "key", key, sizeof key) ? value_of(r->world, key, mapping) : NULL;
    if (value)
        ANSWER(r, "cmd=get_result rc=0 msg=success value=%.*s\n", (int)AGENT_PMI_VALUE_BYTES, value);
    else
        ANSWER(r, "cmd=get_result rc=-1 msg=key_not_found value=unknown\n");
}

static void on_finalize(const struct pmi_request *r)
{
    agent_world_finalize(r->world, r->index);
    ANSWER(r, "cmd=finalize_ack\n");
}

/* The status that exit() would give for a decimal number. */
static uint8_t status_of(const char *code)
{
    uint32_t value = 0;
    const bool is_negative = *code == '-';
    for (code += strspn(code, "+-"); *code >= '0' && *code <= '9'; code++)
        value = value * 10 + (uint32_t)(*code - '0');
    return (uint8_t)(is_negative ? 0 - value : value);
}

static void on_abort(const struct pmi_request *r)
{
    char code[16];
    const uint8_t status = field(r->line, "exitcode", code, sizeof code) ? status_of(code) : 0;
    r->answer->failure = status ? status : 1;
    ANSWER(r, "rank %u aborted", r->rank);
}

static const struct {
    const char *command;
    void (*handler)(const struct pmi_request *r);
    const char *fixed_answer;
} requests[] = {{"init", on_init, NULL},
                {"get_maxes", on_maxes, NULL},
                {"get_appnum", NULL, "appnum appnum=0"},
                {"get_my_kvsname", on_name, NULL},
                {"get_universe_size", on_universe, NULL},
                {"barrier_in", on_barrier, NULL},
                {"put", on_put, NULL},
                {"get", on_get, NULL},
                {"finalize", on_finalize, NULL},
                {"abort", on_abort, NULL},
                {"publish_name", NULL, "publish_result info=ok rc=1 msg=not_supported"},
                {"unpublish_name", NULL, "unpublish_result info=ok rc=1 msg=not_supported"},
                {"lookup_name", NULL, "lookup_result port=none info=ok rc=1 msg=not_supported"}};

void agent_pmi_serve(struct agent_world *w, uint32_t index, const char *line, struct agent_pmi_answer *answer_out)
{
    char command[32] = "";
    ASSERT(index < w->numbers.count && !w->ranks[index].has_ended);
    const struct pmi_request r = {w, index, w->numbers.at[index], line, answer_out};
    answer_out->text[0] = 0;
    answer_out->failure = 0;
    (void)field(line, "cmd", command, sizeof command);
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        if (strcmp(command, requests[i].command) != 0)
            continue;
        if (requests[i].handler)
            requests[i].handler(&r);
        else
            ANSWER(&r, "cmd=%s\n", requests[i].fixed_answer);
        return;
    }
    answer_out->failure = 1;
    ANSWER(&r, "rank %u sent a PMI request that is not supported: %.*s", r.rank, (int)strcspn(line, " \n"), line);
}
