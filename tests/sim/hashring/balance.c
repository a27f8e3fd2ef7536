/* Measures lib/hashring on 3 to 1,000 nodes: every node's load is within 10 % of its share, a join or leave moves at
 * most 1.2 times the minimum, and replicas are in different failure domains. */
#include <base/assert.h>
#include <hashring/hashring.h>
#include <math.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

#define NODES_MAX 1001u

struct layout {
    uint32_t nodes;
    uint32_t weights; /* 2, 3, 4, ... in turn */
    uint32_t domains; /* 0: one for each node */
};

void base_assert_failed(const char *condition, const char *file, int line)
{
    printf("%s:%d: %s\n", file, line, condition);
    exit(1);
}

static double build(struct hashring_node *nodes, struct layout layout, uint32_t count)
{
    double total = 0;
    for (uint32_t i = 0; i < count; i++) {
        nodes[i] = (struct hashring_node){
            .id = i + 1, .weight = 2 + i % layout.weights, .domain = layout.domains ? i % layout.domains : i};
        total += nodes[i].weight;
    }
    hashring_prepare(nodes, count);
    return total;
}

/* A leave is the same change in reverse, and moves the same replicas. */
static bool measure(struct layout layout)
{
    static struct hashring_node before[NODES_MAX], after[NODES_MAX];
    uint32_t load[NODES_MAX] = {0}, keys = 40000 + 750 * layout.nodes, moved = 0;
    double total = build(before, layout, layout.nodes), total_after = build(after, layout, layout.nodes + 1), worst = 0;
    for (uint64_t key = 0; key < keys; key++) {
        uint32_t old[HASHRING_REPLICAS], new[HASHRING_REPLICAS];
        ASSERT(hashring_place(before, layout.nodes, key, old) == 3 &&
               hashring_place(after, layout.nodes + 1, key, new) == 3);
        for (uint32_t i = 0; i < 3; i++) {
            ASSERT(before[old[i]].domain != before[old[(i + 1) % 3]].domain);
            load[old[i]]++;
            if (new[i] != old[0] && new[i] != old[1] && new[i] != old[2])
                moved++;
        }
    }
    for (uint32_t i = 0; i < layout.nodes; i++)
        worst = fmax(worst, fabs(load[i] / (3.0 * keys * before[i].weight / total) - 1));
    double movement = moved / (3.0 * keys * after[layout.nodes].weight / total_after);
    printf("%5u %7u %7u %9.1f%% %8.2f\n", layout.nodes, layout.weights, layout.domains, 100 * worst, movement);
    return worst <= 0.10 && movement <= 1.2;
}

/* The mapping is part of the stored format. */
static bool mapping_is_unchanged(void)
{
    struct hashring_node nodes[10];
    uint32_t replicas[HASHRING_REPLICAS], digest = 0;
    build(nodes, (struct layout){10, 3, 4}, 10);
    for (uint64_t key = 0; key < 10000; key++)
        for (uint32_t i = hashring_place(nodes, 10, key, replicas); i > 0; i--)
            digest = digest * 31 + replicas[i - 1];
    printf("mapping digest %08x\n", digest);
    return digest == 0x35cd0a13;
}

/* An argument leaves out the layouts with more nodes than that. */
int main(int argc, char **argv)
{
    static const struct layout layouts[] = {{3, 1, 0},  {4, 1, 0},  {4, 2, 0},  {5, 3, 0},   {10, 4, 0},   {12, 1, 3},
                                            {10, 1, 4}, {16, 1, 4}, {30, 3, 5}, {100, 4, 0}, {1000, 3, 20}};
    unsigned count = sizeof layouts / sizeof *layouts, passed = mapping_is_unchanged();
    while (argc > 1 && count && layouts[count - 1].nodes > strtoul(argv[1], NULL, 10))
        count--;
    puts("nodes weights domains load error movement");
    for (unsigned i = 0; i < count; i++)
        passed += measure(layouts[i]);
    printf("%u passed, %u failed\n", passed, count + 1 - passed);
    return passed != count + 1;
}
