/* Bulk data delays no consensus message. */
#include "network.h"

static uint32_t consensus_messages;

static void count(struct node *n, uint32_t from, const struct link_event *event)
{
    if (event->channel == LINK_RAFT)
        consensus_messages++;
}

/* Node 0 has sent some frames of a long message to node 1. Its next frame must carry the consensus message. */
static void check_overtakes(uint32_t to, uint32_t frames_before)
{
    static const uint8_t bulk[LINK_MESSAGE_MAX];
    uint8_t frame[SEAL_FRAME_MAX];
    struct link_address address;
    uint32_t number;
    network_start(3, 1);
    network_run(1700);
    network_round(0);
    net.nodes[to].message = count;
    consensus_messages = 0;
    CHECK_EQUAL(network_send(0, 1, LINK_CALLS, bulk, sizeof bulk, &number), E_OK);
    for (uint32_t i = 0; i < frames_before; i++)
        CHECK(link_output(net.nodes[0].l, net.now_ns, &address, frame) > 1000);
    CHECK_EQUAL(network_send(0, to, LINK_RAFT, "vote", 4, &number), E_OK);
    const size_t bytes = link_output(net.nodes[0].l, net.now_ns, &address, frame);
    input_copy(net.nodes[to].l, net.now_ns, (struct link_address){1, 7447}, frame, bytes);
    network_round(to);
    CHECK_EQUAL(consensus_messages, 1);
    network_stop();
}

static void test_consensus_overtakes_bulk(void)
{
    for (uint32_t frames = 1; frames <= 16; frames += 5) { /* 16 fill the first window */
        check_overtakes(1, frames);
        check_overtakes(2, frames);
    }
}

int main(void)
{
    RUN(test_consensus_overtakes_bulk);
    return 0;
}
