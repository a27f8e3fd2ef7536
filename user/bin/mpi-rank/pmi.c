#include "pmi.h"

#include <abi/node_set.h>
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LINE_BYTES (2 * PMI_VALUE_BYTES)
#define NAME_BYTES 256u

/* Copies the value of a word of the request. False: it is missing or too long. */
static bool field(const char *line, const char *key, char *to, size_t capacity)
{
    const size_t key_length = strlen(key);
    for (size_t length;; line += length) {
        line += strspn(line, " \n");
        if (!*line)
            break;
        length = strcspn(line, " \n");
        if (strncmp(line, key, key_length) == 0 && line[key_length] == '=')
            return (size_t)snprintf(to, capacity, "%.*s", (int)(length - key_length - 1), line + key_length + 1) <
                   capacity;
    }
    return false;
}

/* ---- which ranks share a node ---- */

/* Numbers the nodes from 0, in the order of their first ranks. */
static void renumber(uint32_t *nodes, uint32_t count)
{
    uint16_t places[CLUSTER_NODES_MAX + 1] = {0}, seen = 0; /* by node, from 1 on */
    for (uint32_t rank = 0; rank < count; rank++) {
        uint16_t *place = &places[node_number_is_valid(nodes[rank]) ? nodes[rank] : 0];
        if (!*place)
            *place = ++seen;
        nodes[rank] = *place - 1u;
    }
}

static uint32_t run_length(const uint32_t *nodes, uint32_t from, uint32_t count, uint32_t node)
{
    uint32_t end = from;
    while (end < count && nodes[end] == node)
        end++;
    return end - from;
}

/* "(vector,(FIRST NODE,NODES,RANKS ON EACH),...)". False: it does not fit, and MPICH compares host names instead. */
static bool describe_mapping(const struct world *w, char text[PMI_VALUE_BYTES])
{
    uint32_t *nodes = calloc(w->size, sizeof *nodes);
    if (!nodes)
        return false;
    world_nodes(w, nodes);
    renumber(nodes, w->size);
    size_t used = strlcpy(text, "(vector", PMI_VALUE_BYTES);
    for (uint32_t rank = 0; rank < w->size && used < PMI_VALUE_BYTES;) {
        const uint32_t first = nodes[rank], each = run_length(nodes, rank, w->size, first);
        uint32_t node = first;
        for (; run_length(nodes, rank, w->size, node) == each; node++)
            rank += each;
        used += (size_t)snprintf(text + used, PMI_VALUE_BYTES - used, ",(%u,%u,%u)", first, node - first, each);
    }
    free(nodes);
    return used < PMI_VALUE_BYTES && strlcat(text, ")", PMI_VALUE_BYTES) < PMI_VALUE_BYTES;
}

void pmi_give_up(void)
{
    static const char text[] = "mpi-rank: another rank has ended, so this one cannot finish\n";
    (void)write(STDERR_FILENO, text, sizeof text - 1);
    _exit(1);
}

void pmi_begin(struct pmi *p)
{
    p->state = PMI_STARTED;
    if (p->has_lost_rank)
        pmi_give_up();
    if (!p->world.has_joined)
        world_join(&p->world);
    world_put(&p->world, PMI_IN_USE, "");
}

void pmi_require_finalize(const struct pmi *p)
{
    if (p->state == PMI_STARTED)
        errx(1, "rank %u ended without MPI_Finalize", p->world.rank);
}

/* ---- requests: each writes its answer without "cmd=" and the line's end ---- */

static void on_init(struct pmi *p, const char *line, FILE *out)
{
    char version[8];
    bool is_known = field(line, "pmi_version", version, sizeof version) && strcmp(version, "1") == 0;
    if (!is_known)
        warnx("rank %u asks for a version of PMI other than 1", p->world.rank);
    pmi_begin(p);
    fprintf(out, "response_to_init pmi_version=1 pmi_subversion=1 rc=%d", is_known ? 0 : -1);
}

static void on_maxes(struct pmi *p, const char *line, FILE *out)
{
    fprintf(out, "maxes kvsname_max=%u keylen_max=%u vallen_max=%u", NAME_BYTES, PMI_KEY_BYTES, PMI_VALUE_BYTES);
}

static void on_name(struct pmi *p, const char *line, FILE *out)
{
    fprintf(out, "my_kvsname kvsname=%s", p->world.name);
}

static void on_universe(struct pmi *p, const char *line, FILE *out)
{
    fprintf(out, "universe_size size=%u", p->world.size);
}

static void on_barrier(struct pmi *p, const char *line, FILE *out)
{
    world_barrier(&p->world);
    fputs("barrier_out", out);
}

static void on_put(struct pmi *p, const char *line, FILE *out)
{
    char key[PMI_KEY_BYTES], value[PMI_VALUE_BYTES];
    bool is_valid = field(line, "key", key, sizeof key) && field(line, "value", value, sizeof value);
    if (is_valid)
        world_put(&p->world, key, value);
    fputs(is_valid ? "put_result rc=0 msg=success" : "put_result rc=-1 msg=invalid_key_or_value", out);
}

static void on_get(struct pmi *p, const char *line, FILE *out)
{
    char key[PMI_KEY_BYTES], value[PMI_VALUE_BYTES];
    if (field(line, "key", key, sizeof key) &&
        (strcmp(key, "PMI_process_mapping") == 0 ? describe_mapping(&p->world, value)
                                                 : world_get(&p->world, key, value)))
        fprintf(out, "get_result rc=0 msg=success value=%s", value);
    else
        fputs("get_result rc=-1 msg=key_not_found value=unknown", out);
}

static void on_finalize(struct pmi *p, const char *line, FILE *out)
{
    p->state = PMI_FINISHED;
    fputs("finalize_ack", out);
}

static void on_abort(struct pmi *p, const char *line, FILE *out)
{
    char code[16];
    int status = field(line, "exitcode", code, sizeof code) ? (int)strtol(code, NULL, 10) & 0xff : 1;
    errx(status ? status : 1, "rank %u aborted", p->world.rank);
}

static const struct {
    const char *command;
    void (*handler)(struct pmi *p, const char *line, FILE *out);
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

static void answer(struct pmi *p, const char *line, FILE *out)
{
    char command[32] = "";
    (void)field(line, "cmd", command, sizeof command);
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        if (strcmp(command, requests[i].command) != 0)
            continue;
        fputs("cmd=", out);
        if (requests[i].handler)
            requests[i].handler(p, line, out);
        else
            fputs(requests[i].fixed_answer, out);
        fputc('\n', out);
        fflush(out);
        return;
    }
    errx(1, "rank %u sent a PMI request that is not supported: %.*s", p->world.rank, (int)strcspn(line, " \n"), line);
}

void pmi_serve(struct pmi *p)
{
    char line[LINE_BYTES];
    FILE *in = fdopen(p->socket, "r"), *out = fdopen(dup(p->socket), "w");
    if (!in || !out)
        err(1, "PMI");
    setvbuf(out, NULL, _IOFBF, LINE_BYTES); /* MPICH expects an answer in one piece */
    while (fgets(line, sizeof line, in)) {
        if (!strchr(line, '\n'))
            errx(1, "rank %u sent an incomplete or oversized PMI request", p->world.rank);
        answer(p, line, out);
    }
}
