/* How the ranks of one node have ended. Their source starts and ends them, and this file judges. */
#include "node.h"

#include <signal.h>
#include <stdarg.h>

#define MESSAGE_BYTES 512u

enum rank_state { RANK_ABSENT, RANK_EXPECTED, RANK_RUNNING, RANK_ENDED, RANK_REPORTED };

struct rank {
    enum rank_state state;
    uint32_t verdict; /* not 0: the agent has ended it, and this is its status */
    bool is_relayed;
    struct agent_end end;
};

static struct {
    const struct rank_source *source;
    struct rank *all;
    uint32_t unreported;
    bool were_told_to_end;
} ranks;

void ranks_init(const struct rank_source *source)
{
    const size_t bytes = world.numbers.count * sizeof *ranks.all;
    ranks.source = source;
    ranks.all = memset(resize(NULL, bytes), 0, bytes);
}

/* ---- beginning ---- */

void ranks_expect(uint32_t index)
{
    ASSERT(ranks.all[index].state == RANK_ABSENT);
    ranks.all[index].state = RANK_EXPECTED;
    ranks.unreported++;
}

bool ranks_is_expected(uint32_t index)
{
    return ranks.all[index].state == RANK_EXPECTED;
}

void ranks_note_start(uint32_t index)
{
    ASSERT(ranks_is_expected(index));
    ranks.all[index].state = RANK_RUNNING;
}

void ranks_note_no_start(uint32_t index)
{
    ASSERT(ranks.all[index].state == RANK_RUNNING && ranks.unreported);
    ranks.all[index].state = RANK_ABSENT;
    ranks.unreported--;
}

bool ranks_is_running(uint32_t index)
{
    return ranks.all[index].state == RANK_RUNNING && !ranks.all[index].verdict;
}

/* ---- ending ---- */

/* A signal for the whole job reaches the ranks without the agent's help, and stays pending here. */
static bool were_told_to_end(void)
{
    sigset_t pending;
    sigpending(&pending);
    return ranks.were_told_to_end || sigismember(&pending, SIGHUP) || sigismember(&pending, SIGINT) ||
           sigismember(&pending, SIGQUIT) || sigismember(&pending, SIGTERM);
}

static bool is_success(const struct agent_end *end)
{
    return !end->err && end->cause == EXIT_EXITED && !end->code;
}

static void judge(uint32_t index, struct rank *rank)
{
    char text[MESSAGE_BYTES];
    struct agent_end *end = &rank->end;
    const bool was_killed = !end->err && end->cause == EXIT_KILLED && end->code == SIGKILL;
    if (!rank->verdict && is_success(end) && world.ranks[index].is_in_program && !were_told_to_end()) {
        snprintf(text, sizeof text, "rank %u ended without MPI_Finalize", world.numbers.at[index]);
        rank->verdict = 1;
        ranks.source->stop(index, rank->verdict, text);
    }
    if (rank->verdict && (is_success(end) || was_killed)) {
        end->cause = EXIT_EXITED;
        end->code = rank->verdict;
    }
}

static void report_if_final(uint32_t index)
{
    struct rank *rank = &ranks.all[index];
    const bool may_yet_finalize = rank->is_relayed && world.ranks[index].is_in_program && !rank->verdict &&
                                  rank->end.cause == EXIT_EXITED && !agent_is_killed(member.agent);
    if (rank->state != RANK_ENDED || may_yet_finalize)
        return;
    judge(index, rank);
    rank->state = RANK_REPORTED;
    agent_report_end(member.agent, &rank->end);
    if (ranks.source->conclude(index, is_success(&rank->end)))
        agent_world_end(&world, index);
    ASSERT(ranks.unreported);
    if (--ranks.unreported == 0)
        member_interrupt(NEEDS_EVENT);
}

void ranks_note_end(uint32_t index, const struct agent_end *end)
{
    ASSERT(ranks.all[index].state == RANK_RUNNING);
    pmi_close(index);
    ranks.all[index].state = RANK_ENDED;
    ranks.all[index].end = *end;
    report_if_final(index);
}

bool ranks_have_ended(void)
{
    return !ranks.unreported;
}

void ranks_set_relayed(uint32_t index, bool is_relayed)
{
    ranks.all[index].is_relayed = is_relayed;
    report_if_final(index);
}

void ranks_stop(uint32_t index, uint32_t status, const char *format, ...)
{
    struct rank *rank = &ranks.all[index];
    char text[MESSAGE_BYTES];
    va_list arguments;
    ASSERT(status);
    if (rank->verdict || (rank->state != RANK_RUNNING && rank->state != RANK_ENDED))
        return;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    rank->verdict = status;
    ranks.source->stop(index, status, text);
    report_if_final(index);
}

static void stop_if_stranded(uint32_t index)
{
    char why[MESSAGE_BYTES];
    if (!agent_is_killed(member.agent) && agent_world_is_stranded(&world, index, why, sizeof why))
        ranks_stop(index, 1, "%s", why);
}

void ranks_stop_stranded(void)
{
    for (uint32_t index = 0; index < world.numbers.count; index++)
        stop_if_stranded(index);
}

void ranks_stop_if_stranded(uint32_t index)
{
    if (world.is_mixed) /* this rank may just have stranded the others */
        ranks_stop_stranded();
    else
        stop_if_stranded(index);
}

void ranks_signal(int number)
{
    member_lock();
    if (number == SIGHUP || number == SIGINT || number == SIGQUIT || number == SIGTERM)
        ranks.were_told_to_end = true;
    for (uint32_t index = 0; number == SIGKILL && index < world.numbers.count; index++)
        report_if_final(index);
    member_unlock();
    ranks.source->signal(number);
}
