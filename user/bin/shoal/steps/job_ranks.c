/* An agent's side of job_link.h: ranks that the scheduler has started. A thread serves each. */
#include "job_link.h"
#include "node.h"

#include <errno.h>
#include <signal.h>
#include <unistd.h>

static struct {
    int listener;
    int *links; /* by index; -1: the rank has not joined, or has gone */
    uint16_t pmix_port;
} job;

static void stop(uint32_t index, uint32_t status, const char *why)
{
    struct job_link_message message = {JOB_LINK_STOP, status, ""};
    strlcpy(message.text, why, sizeof message.text);
    if (job.links[index] >= 0)
        job_link_send(job.links[index], &message, -1);
}

/* The scheduler deals with a rank that fails, so only a success concerns the others. */
static bool conclude(uint32_t index, bool has_succeeded)
{
    if (has_succeeded && job.links[index] >= 0)
        job_link_send(job.links[index], &(struct job_link_message){.kind = JOB_LINK_ACCEPTED}, -1);
    return has_succeeded;
}

/* AGENT_NO_RANK: the connection is not from a rank of this node that is still expected. */
static uint32_t admit(int link)
{
    struct job_link_message message;
    if (!job_link_receive(link, &message, NULL) || message.kind != JOB_LINK_JOIN)
        return AGENT_NO_RANK;
    uint32_t index = agent_world_index_of(&world, message.number);
    member_lock();
    if (index != AGENT_NO_RANK && ranks_is_expected(index)) {
        job.links[index] = link;
        ranks_note_start(index);
    } else {
        index = AGENT_NO_RANK;
    }
    member_unlock();
    return index;
}

/* The link stays open, since the rank waits for its end. */
static void *serve_rank(void *argument)
{
    struct job_link_message message;
    const int link = (int)(intptr_t)argument;
    const uint32_t index = admit(link);
    if (index == AGENT_NO_RANK) {
        close(link);
        return NULL;
    }
    const int socket = pmi_open(index);
    job_link_send(link, &(struct job_link_message){JOB_LINK_WELCOME, job.pmix_port, ""}, socket);
    close(socket);
    struct agent_end end = {.rank = world.numbers.at[index], .cause = EXIT_KILLED, .code = SIGKILL};
    if (job_link_receive(link, &message, NULL) && message.kind == JOB_LINK_SUCCEEDED)
        end = (struct agent_end){.rank = end.rank, .cause = EXIT_EXITED};
    member_lock();
    ranks_note_end(index, &end);
    member_unlock();
    return NULL;
}

static void *accept_ranks(void *unused)
{
    for (;;) {
        const int link = job_link_accept(job.listener);
        if (link >= 0)
            steps_start_thread(serve_rank, (void *)(intptr_t)link);
        else if (errno != EACCES && errno != ECONNABORTED && errno != ENOTCONN)
            slurm_die("%s: cannot accept a rank: %s", slurm_own_node_name(), strerror(errno));
    }
    return NULL;
}

static void start(char **words)
{
    job.listener = job_link_listen(world.name);
    if (job.listener < 0)
        slurm_die("%s: cannot listen for the job's ranks: %s", slurm_own_node_name(), strerror(errno));
    job.pmix_port = pmi_start(words)->pmix_port;
    job.links = resize(NULL, world.numbers.count * sizeof *job.links);
    member_lock();
    for (uint32_t index = 0; index < world.numbers.count; index++) {
        job.links[index] = -1;
        ranks_expect(index);
    }
    pmix_allow_server();
    member_unlock();
    steps_start_thread(accept_ranks, NULL);
}

/* The scheduler signals its tasks itself. */
static void ignore_signal(int number) {}

const struct rank_source job_ranks = {start, ignore_signal, stop, conclude};
