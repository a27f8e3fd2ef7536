/* Ports, and the syntax of volumes. */
#include "world.h"

#include <sched/container.h>

#define SERVICE "restart=always;"

static void begin(void)
{
    world_with_history();
}

static void test_a_node_has_one_holder_of_a_port(void)
{
    begin();
    const uint64_t first = submit("port=80-89;count=2;placement=pack"), second = submit("port=85/tcp;count=2");
    CHECK(job(first).running == 2 && job(second).running == 1 && !(job(first).nodes & job(second).nodes));
    CHECK(strcmp(job(second).reason, "port in use (3 nodes); job 1 holds port 85 on node 1") == 0);
    CHECK_EQUAL(job(submit("port=85/udp;port=90;count=3")).running, 3);
    CHECK_EQUAL(job(submit("count=1")).running, 1);
    failover();
    sched_stop(s, sched_find(s, first));
    plan();
    CHECK_EQUAL(job(second).running, 1);
    obey_stops();
    plan();
    CHECK_EQUAL(job(second).running, 2);
    CHECK(!submit("port=1;mpi=yes;count=4") && strstr(world.refusal, "the cluster can run 3"));
}

static void test_preemption_stops_only_the_holder(void)
{
    begin();
    const uint64_t low = submit("port=80;count=3"), bystander = submit("count=3;priority=-1");
    const uint64_t high = submit("port=80;priority=1");
    plan();
    CHECK_EQUAL(job(high).running, 0);
    CHECK_EQUAL(obey_stops(), 1);
    plan();
    CHECK(job(high).running == 1 && job(low).running == 2 && job(bystander).running == 3);
}

static void test_a_service_keeps_its_port_through_restarts_and_updates(void)
{
    begin();
    const uint64_t rival = submit("port=80;node=1;hold=yes"), web = submit(SERVICE "port=80;node=1");
    sched_hold(s, sched_find(s, rival), false, true, world.refusal);
    exit_all(web, 1);
    pass_time(1000);
    CHECK(job(web).running == 1 && job(rival).running == 0);
    for (uint32_t version = 1; version <= 2; version++) {
        tell(sched_find(s, web)->tasks, (struct task_news){0});
        pass_time(3000);
        sched_update(s, sched_find(s, web), spec_of(version == 1 ? SERVICE "port=80;node=1" : SERVICE "port=81;node=1"),
                     world.refusal);
        plan();
        CHECK_EQUAL(job(rival).running, 0);
        CHECK_EQUAL(obey_stops(), 1);
        plan();
        CHECK(job(web).running == 1 && sched_find(s, web)->tasks->row.version == version);
        CHECK_EQUAL(job(rival).running, 0);
    }
    tell(sched_find(s, web)->tasks, (struct task_news){0});
    pass_time(3000);
    CHECK_EQUAL(job(rival).running, 1);
}

static void test_a_move_needs_the_port(void)
{
    struct direct_answer answer;
    begin();
    struct sched_job *moving = sched_find(s, submit("port=80;movable=yes"));
    const struct task_row row = moving->tasks->row;
    CHECK(row.node == 1 && submit("port=80;node=2"));
    sched_move(s, moving, 0, 2, false, world.refusal);
    CHECK(strcmp(world.refusal, "node 2 cannot take rank 0: port in use") == 0);
    sched_move(s, moving, 0, 3, false, world.refusal);
    const struct direct_report report = {
        .node = 1, .fence = row.fence, .job = row.job, .allocation = row.allocation, .event = DIRECT_BEGIN};
    CHECK(sched_direct_step(s, &report, &answer) == E_OK && answer.arrival.node == 3);
    CHECK_EQUAL(job(submit("port=80")).running, 0);
}

static void test_syntax(void)
{
    static const char *const refused[][3] = {{"port", "0", "from 1 to 65535"},
                                             {"port", "65536", "from 1 to 65535"},
                                             {"port", "9-8", "from 1 to 65535"},
                                             {"port", "80/sctp", "from 1 to 65535"},
                                             {"port", "8080:80", "not mapped"},
                                             {"volume", "db:/data", "two absolute paths"},
                                             {"volume", "/data/a", "two absolute paths"},
                                             {"volume", "/database:/a", "must be in /data"},
                                             {"volume", "/data/../tmp:/a", "'..'"},
                                             {"volume", "/data/a:/", "root"},
                                             {"volume", "/data/a://dev/shm", "its own files"},
                                             {"volume", "/data/a:/a:z", "only :ro or :rw"},
                                             {"volume", "/data/b:/taken/", "same second path"}};
    struct sched_draft d;
    struct sched_volume v;
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        sched_draft_init(&d);
        CHECK(sched_draft_option(&d, "volume", "/data/a:/taken"));
        CHECK(!sched_draft_option(&d, refused[i][0], refused[i][1]) && strstr(d.error, refused[i][2]));
    }
    CHECK(!sched_volume_read("/data//my files/./:/srv/.../:ro", &v) && v.is_read_only);
    CHECK(strcmp(v.source, "/data/my files") == 0 && strcmp(v.target, "/srv/...") == 0);
}

int main(void)
{
    RUN(test_a_node_has_one_holder_of_a_port);
    RUN(test_preemption_stops_only_the_holder);
    RUN(test_a_service_keeps_its_port_through_restarts_and_updates);
    RUN(test_a_move_needs_the_port);
    RUN(test_syntax);
    return 0;
}
