/* A whole node, and whatever a member could send it: messages of any content under a session that stands, while a
 * cluster begins and later. It may refuse, end the session, or stop with a reason; it breaks no invariant. */
#include <link/link.h>

#include "fuzz.h"
#include "lab.h"
#include "node_state.h"

static void send(uint32_t from, uint32_t to, bool datagram, const uint8_t *message, size_t bytes)
{
    const struct node *target = lab.machines[to].n;
    struct node *n = lab.machines[from].n;
    uint32_t number;
    for (uint32_t i = 0; i < LINK_PEERS_MAX; i++) {
        const struct other *o = &n->others[i];
        if (!o->session || memcmp(o->node_id, target->config.node_id, sizeof(o->node_id)) != 0)
            continue;
        if (datagram)
            link_send_datagram(n->link, i, o->session, message, bytes);
        else
            link_send(n->link, i, o->session, LINK_RAFT, message, bytes, NULL, 0, &number);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct input in = {data, bytes};
    lab_start(3, 1);
    for (uint32_t i = 0; i < 3; i++)
        lab_power_on(i, true);
    if (input_byte(&in) % 2)
        lab_until_members(7, 60000);
    while (in.left > 0) {
        uint8_t how = input_byte(&in);
        uint32_t from = how % 3, to = (from + 1 + how / 3 % 2) % 3;
        size_t length;
        uint8_t *message = input_piece(&in, &length);
        if (length)
            send(from, to, how / 6 % 2, message, length);
        free(message);
        lab_run(how / 32 * 10);
    }
    lab_run(500);
    lab_stop();
    return 0;
}
