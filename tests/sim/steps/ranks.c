/* The scripted ranks of one node, and what step-agent does for them. */
#include "member.h"

#include <abi/info.h>
#include <abi/signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEY_FORMAT "rank-%07u"
#define KEY_BYTES  13u /* with its terminator */

static bool is_faulty(const struct member *m, uint32_t index, enum rank_fault fault)
{
    return m->world.numbers.at[index] == scenario->faulty_rank && scenario->fault == fault;
}

static bool keeps_keys(const struct member *m)
{
    return number_of(m) % scenario->keeps_keys == 0;
}

static void act_later(struct member *m, uint32_t index, uint64_t ns)
{
    schedule((struct happening){.at_ns = work(m, ns), .action = RANK_ACTS, .member = number_of(m), .number = index});
}

static void end(struct member *m, uint32_t index, uint32_t cause, uint32_t code)
{
    if (m->ranks[index].stage == ENDED)
        return;
    m->ranks[index].stage = ENDED;
    agent_report_end(m->agent, &(struct agent_end){.rank = m->world.numbers.at[index],
                                                   .node = agent_plan(m->agent)->sites->node,
                                                   .cause = cause,
                                                   .code = code,
                                                   .cpu_ns = RANK_CPU_NS});
    if (scenario->key_bytes)
        agent_world_end(&m->world, index);
    if (--m->running == 0)
        agent_finish(m->agent);
}

static void end_if_stranded(struct member *m, uint32_t index)
{
    char why[200];
    if (agent_world_is_stranded(&m->world, index, why, sizeof why))
        end(m, index, EXIT_EXITED, 1);
}

/* ---- PMI ---- */

static const char *ask(struct member *m, uint32_t index, const char *request)
{
    static struct agent_pmi_answer answer;
    agent_pmi_serve(&m->world, index, request, &answer);
    if (answer.failure)
        end(m, index, EXIT_EXITED, answer.failure);
    return answer.text;
}

static const char *value_of(uint32_t rank)
{
    static char value[AGENT_PMI_VALUE_BYTES];
    snprintf(value, sizeof value, "%0*u", (int)scenario->key_bytes, rank % 10000000 * 7);
    return value;
}

static void exchange(struct member *m, uint32_t index)
{
    char request[AGENT_PMI_LINE_BYTES];
    const uint32_t rank = m->world.numbers.at[index];
    m->ranks[index].stage = IN_BARRIER;
    REQUIRE(strstr(ask(m, index, "cmd=init pmi_version=1 pmi_subversion=1"), "rc=0"), "init has failed");
    if (is_faulty(m, index, RANK_FAILS)) {
        end(m, index, EXIT_EXITED, 7);
        return;
    }
    if (is_faulty(m, index, RANK_ABORTS)) {
        (void)ask(m, index, "cmd=abort exitcode=5");
        return;
    }
    snprintf(request, sizeof request, "cmd=put kvsname=w key=" KEY_FORMAT " value=%s", rank, value_of(rank));
    REQUIRE(strstr(ask(m, index, request), "rc=0"), "put has failed");
    REQUIRE(!ask(m, index, "cmd=barrier_in")[0], "a barrier has answered at once");
    end_if_stranded(m, index);
}

static void check_key(struct member *m, uint32_t index, uint32_t other)
{
    char request[80], expected[AGENT_PMI_LINE_BYTES];
    snprintf(request, sizeof request, "cmd=get kvsname=w key=" KEY_FORMAT, other);
    snprintf(expected, sizeof expected, "cmd=get_result rc=0 msg=success value=%s\n", value_of(other));
    REQUIRE(strcmp(ask(m, index, request), expected) == 0, "the key of rank %u is wrong or missing", other);
}

static void read_keys(struct member *m, uint32_t index)
{
    const uint32_t rank = m->world.numbers.at[index], count = scenario->layout.ranks;
    if (keeps_keys(m)) {
        check_key(m, index, (rank + 1) % count);
        check_key(m, index, count - 1 - rank);
    }
    outcome.exchanged++;
    outcome.exchanged_ns = now_ns;
}

static void open_barrier(struct member *m)
{
    const uint64_t bytes = (uint64_t)scenario->layout.ranks * (KEY_BYTES + scenario->key_bytes + 1);
    REQUIRE(m->gathered_bytes == bytes, "a barrier has opened without the keys of all ranks");
    (void)work(m, scenario->prices.key_ns * scenario->layout.ranks);
    for (uint32_t index = 0; index < m->world.numbers.count; index++) {
        if (m->ranks[index].stage != IN_BARRIER)
            continue;
        m->ranks[index].stage = PASSED_BARRIER;
        act_later(m, index, 0);
    }
}

/* ---- output and the end ---- */

size_t ranks_line(uint32_t rank, uint32_t line, char text[AGENT_PMI_VALUE_BYTES])
{
    return (size_t)snprintf(text, AGENT_PMI_VALUE_BYTES, "%u %0*u\n", rank, (int)((rank + line) * 97 % 900), line);
}

static void print_and_end(struct member *m, uint32_t index)
{
    char text[AGENT_PMI_VALUE_BYTES];
    struct rank *rank = &m->ranks[index];
    const uint32_t number = m->world.numbers.at[index];
    for (rank->stage = HELD_UP; rank->printed < scenario->lines; rank->printed++) {
        if (agent_is_congested(m->agent))
            return;
        agent_report_output(m->agent, number, 1, text, ranks_line(number, rank->printed, text));
    }
    if (is_faulty(m, index, RANK_SKIPS_FINALIZE)) {
        end(m, index, EXIT_EXITED, 1);
        return;
    }
    if (scenario->key_bytes)
        (void)ask(m, index, "cmd=finalize");
    end(m, index, EXIT_EXITED, 0);
}

void ranks_act(struct member *m, uint32_t index)
{
    const enum stage stage = m->ranks[index].stage;
    if (stage == ENDED)
        return;
    if (stage == UNSTARTED && is_faulty(m, index, RANK_SKIPS_INIT)) {
        end(m, index, EXIT_EXITED, 0);
    } else if (stage == UNSTARTED && scenario->key_bytes) {
        exchange(m, index);
    } else {
        if (stage == PASSED_BARRIER)
            read_keys(m, index);
        print_and_end(m, index);
    }
}

void ranks_resume(struct member *m)
{
    for (uint32_t index = 0; m->running && index < m->world.numbers.count; index++) {
        if (m->ranks[index].stage != HELD_UP)
            continue;
        m->ranks[index].stage = PRINTING;
        act_later(m, index, 0);
    }
}

/* ---- for the agent ---- */

void ranks_start(struct member *m)
{
    agent_world_init(&m->world, m->agent, "w");
    m->running = (uint32_t)m->world.numbers.count;
    m->ranks = calloc(m->running, sizeof *m->ranks);
    ASSERT(m->ranks);
    for (uint32_t index = 0; index < m->running; index++)
        act_later(m, index, scenario->prices.rank_ns);
}

/* A thousand copies of all keys would not fit the host. */
void ranks_notice(struct member *m, const struct agent_event *event)
{
    if (event->kind == AGENT_PART)
        m->gathered_bytes += event->bytes;
    if (event->kind == AGENT_PART && !keeps_keys(m))
        return;
    if (agent_world_notice(&m->world, event))
        open_barrier(m);
    for (uint32_t index = 0; event->kind != AGENT_PART && index < m->world.numbers.count; index++) {
        if (event->kind == AGENT_SIGNAL && event->number == SIGNAL_KILL)
            end(m, index, EXIT_KILLED, SIGNAL_KILL);
        end_if_stranded(m, index);
    }
}

void ranks_free(struct member *m)
{
    if (m->has_plan)
        agent_world_free(&m->world);
    free(m->ranks);
}
