/* The prompt, and completion of the cluster's commands. */
#include <hooks.h>
#include <idl/cluster.h>
#include <idl/names.h>
#include <os/nodes.h>
#include <os/startup.h>
#include <shoal/cluster.h>
#include <shoal/nodes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#define ANSWER_MS 500 /* the prompt must appear even if the cluster does not answer */

/* Undoes the settings of a program that was killed or stopped, or that left echo or line mode off. */
static void repair_terminal(int last_status)
{
    static struct termios settings;
    static bool saved;
    struct termios now;
    bool usable = tcgetattr(STDIN_FILENO, &now) == 0 && now.c_lflag & ECHO && now.c_lflag & ICANON;
    if (saved && (last_status > 128 || !usable))
        tcsetattr(STDIN_FILENO, TCSANOW, &settings);
    else
        saved = tcgetattr(STDIN_FILENO, &settings) == 0;
}

void shell_before_prompt(int last_status)
{
    if (names_stat(os_startup_handle(STARTUP_NAMES), shoal_in_ms(ANSWER_MS), "/tmp", NULL, NULL, NULL, NULL, NULL) ==
        E_GONE) {
        fputs("sh: the name server was lost; this shell ends\n", stderr);
        exit(125);
    }
    repair_terminal(last_status);
}

/* The node's name: in the cluster, or else given in the configuration. A node without one goes by its number. */
char *shell_node_name(void)
{
    struct cluster_node rows[CLUSTER_NODES_ROWS_MAX / sizeof(struct cluster_node)];
    char name[32] = "shoal";
    struct cluster_status status = {0};
    uint32_t bytes;
    const char *given = getenv("node");
    if (getenv("SHOAL_NODE") && gethostname(name, sizeof name) == 0) /* `on` and `run` pass on the caller's $node */
        return strdup(name);
    if (shoal_cluster() && shoal_cluster_status(shoal_cluster(), shoal_in_ms(ANSWER_MS), &status) == E_OK &&
        status.node &&
        !os_nodes_page(shoal_cluster(), shoal_in_ms(ANSWER_MS), status.node, NULL, rows, sizeof rows, &bytes) &&
        bytes && rows[0].node == status.node && rows[0].name[0] && strncmp(rows[0].name, "node-", 5) != 0)
        return strndup(rows[0].name, sizeof rows[0].name);
    if (status.node)
        snprintf(name, sizeof name, "node%u", (unsigned)status.node);
    return strdup(given ? given : name);
}

static bool is_word(const char *at, const char *word)
{
    return strcspn(at, " \t") == strlen(word) && strncmp(at, word, strlen(word)) == 0;
}

enum shell_word shell_expected_word(const char *line)
{
    const char *first = line + strlen(line), *previous = "";
    int finished_words = 0;
    while (first > line && !strchr("|&;(", first[-1]))
        first--;
    first += strspn(first, " \t");
    for (const char *at = first, *end;; at = end + strspn(end, " \t")) {
        end = at + strcspn(at, " \t");
        if (!*end)
            break;
        previous = at;
        finished_words++;
    }
    if (is_word(first, "on") && finished_words == 1)
        return SHELL_WORD_NODE;
    bool holds = is_word(first, "lock") || is_word(first, "sem") || is_word(first, "elect") || is_word(first, "allow");
    bool command = (finished_words == 1 && (is_word(first, "run") || is_word(first, "help"))) ||
                   (finished_words == 2 && is_word(first, "on")) || (holds && is_word(previous, "--"));
    return command ? SHELL_WORD_COMMAND : SHELL_WORD_ANY;
}

unsigned shell_complete_node(const char *prefix, void (*add)(char *match))
{
    struct cluster_node *nodes = malloc(CLUSTER_NODES_MAX * sizeof *nodes);
    uint32_t count = 0;
    if (nodes && shoal_cluster())
        (void)shoal_nodes(shoal_cluster(), shoal_in_ms(ANSWER_MS), nodes, CLUSTER_NODES_MAX, &count);
    for (uint32_t i = 0; i < count; i++) {
        char number[16];
        snprintf(number, sizeof number, "%u", (unsigned)nodes[i].node);
        char *match = strncmp(number, prefix, strlen(prefix)) == 0 ? strdup(number) : NULL;
        if (match)
            add(match);
    }
    free(nodes);
    return (unsigned)strlen(prefix);
}
