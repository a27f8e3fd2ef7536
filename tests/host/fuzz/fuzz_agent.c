/* What an agent gets from its parent, its child and its ranks. The first byte of a piece chooses the sender. */
#include <agent/world.h>

#include "fuzz.h"

static struct agent *agent_with_a_child(void)
{
    char block[4096];
    struct agent_site sites[2 * AGENT_BRANCHES] = {0};
    struct agent_plan plan = {.branches = AGENT_BRANCHES, .count = 2 * AGENT_BRANCHES, .sites = sites};
    struct agent *a = agent_new();
    for (uint32_t position = 0; position < plan.count; position++)
        agent_layout_add(&plan.layout, position, 2);
    struct agent *root = agent_new_root(&plan);
    MUST(agent_receive(a, AGENT_PARENT, block, agent_take_output(root, 0, block, sizeof block)));
    agent_free(root);
    agent_layout_free(&plan.layout);
    return a;
}

static void ask(struct agent_world *w, uint32_t index, const uint8_t *data, size_t bytes)
{
    char line[AGENT_PMI_LINE_BYTES];
    struct agent_pmi_answer answer;
    snprintf(line, sizeof line, "%.*s", (int)bytes, (const char *)data);
    agent_pmi_serve(w, index, line, &answer);
    const size_t length = strlen(answer.text);
    MUST(answer.failure || !length || (strncmp(answer.text, "cmd=", 4) == 0 && answer.text[length - 1] == '\n'));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct agent *fresh = agent_new(), *a = agent_with_a_child();
    struct agent_event event;
    struct agent_world w;
    (void)agent_receive(fresh, AGENT_PARENT, data, bytes);
    agent_free(fresh);
    agent_world_init(&w, a, "world");
    for (struct input in = {data, bytes}; in.left;) {
        size_t count;
        const uint8_t sender = input_byte(&in) % 4;
        uint8_t *piece = input_piece(&in, &count);
        if (sender < 2)
            ask(&w, sender, piece, count);
        else
            (void)agent_receive(a, sender == 2 ? AGENT_PARENT : 0, piece, count);
        free(piece);
        while (agent_next(a, &event))
            (void)agent_world_notice(&w, &event);
    }
    agent_world_free(&w);
    agent_free(a);
    return 0;
}
