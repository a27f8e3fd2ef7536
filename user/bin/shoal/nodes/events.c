/* events, and recording the commands that change the cluster. */
#include "../shoal.h"

#include <control/events.h>
#include <shoal/nodes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define FOLLOW_US 250000

enum subject { OF_CLUSTER, OF_THIS_NODE, OF_NAMED_NODE };

/* `reboot`, `poweroff` and a rolling upgrade record themselves, before they begin. */
static const struct action {
    const char *command, *verbs; /* NULL: any */
    enum subject subject;
} actions[] = {
    {"nodes", " add undrain promote demote drain remove rename ", OF_NAMED_NODE},
    {"raft", " transfer ", OF_NAMED_NODE},
    {"raft", " recover wipe moved ", OF_THIS_NODE},
    {"key", " rotate leaked enter drop cancel show ", OF_CLUSTER},
    {"upgrade", " finalize ", OF_CLUSTER},
    {"service", " stop ", OF_THIS_NODE},
    {"job", " label ", OF_NAMED_NODE},
    {"backup", NULL, OF_CLUSTER},
    {"restore", NULL, OF_CLUSTER},
};

static struct {
    char text[CONTROL_ACTION_BYTES]; /* empty: there is nothing to record */
    uint32_t node;
} noted;

static uint32_t named_node(char **words)
{
    uint32_t node = 0;
    while (*words && **words == '-')
        words++;
    return *words && shoal_cluster() && !shoal_node_number(shoal_cluster(), soon(), *words, &node) ? node : 0;
}

void admin_action_note(int argc, char **argv)
{
    char verb[24];
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++)
        if (strcmp(argv[i], "--check") == 0)
            return;
    snprintf(verb, sizeof verb, " %s ", argc > 1 ? argv[1] : "");
    for (const struct action *a = actions; a < actions + sizeof actions / sizeof actions[0]; a++) {
        if (strcmp(command_name(), a->command) != 0 || (a->verbs && !strstr(a->verbs, verb)))
            continue;
        control_event_command_text(argc, argv, noted.text);
        if (a->subject == OF_NAMED_NODE)
            noted.node = named_node(argv + 2);
        else
            noted.node = a->subject == OF_THIS_NODE ? CONTROL_THIS_NODE : 0;
    }
}

void admin_action_record(void)
{
    if (noted.text[0])
        control_event_report(shoal_cluster(), NULL, noted.node, noted.text);
    noted.text[0] = 0;
}

struct listing {
    bool follows, as_json;
    bool is_cut;         /* it would begin earlier if no events had expired */
    uint32_t node;       /* 0: all */
    uint64_t seen, skip; /* of the events that match */
    struct json json;
};

static void show(const struct control_event *event, void *context)
{
    struct listing *l = context;
    char when[32], node[12] = "-";
    struct tm civil;
    if ((l->node && (event->node != l->node || event->former)) || l->seen++ < l->skip)
        return;
    if (l->as_json) {
        struct control_event listed = *event;
        listed.earlier_expired = l->is_cut && l->seen == 1;
        control_event_json(&listed, l->follows ? &(struct json){.out = stdout} : &l->json);
        return;
    }
    strftime(when, sizeof when, "%Y-%m-%d %H:%M:%S", gmtime_r(&(time_t){(time_t)(event->time_ms / 1000)}, &civil));
    if (event->node)
        snprintf(node, sizeof node, event->former ? "(%u)" : "%u", event->node);
    printf("%s  %-8s %4s  %-22s %s\n", when, event->kind, node, event->actor[0] ? event->actor : "-", event->text);
}

static int parse(char **argv, struct listing *l, uint64_t *last_out)
{
    const char *node = NULL;
    const struct cli_option events_options[] = {
        CLI_FLAG("follow", 'f', &l->follows),
        CLI_FLAG("json", 0, &l->as_json),
        CLI_TEXT("node", 0, &node),
        CLI_NUMBER(NULL, 'n', last_out, 0, UINT32_MAX),
        CLI_END,
    };
    if (!parse_words(argv + 1, events_options, 0, 0, 0))
        return usage();
    return node && control_node_find(control(), node, &l->node) ? fail("%s", control()->error) : 0;
}

int events_run(int argc, char **argv)
{
    struct listing l = {.skip = UINT64_MAX, .json = {.out = stdout}};
    struct control_event_cursor counted = {0}, cursor = {0};
    uint64_t last = UINT64_MAX;
    int status = cluster_handle() ? parse(argv, &l, &last) : 1;
    if (status)
        return status;
    if (control_events_each(control(), &counted, show, &l))
        return fail("%s", control()->error);
    l.skip = l.seen > last ? l.seen - last : 0;
    l.is_cut = counted.earlier_expired && l.seen < last;
    l.seen = 0;
    if (l.is_cut && !l.as_json)
        control_warn(control(), "earlier events have expired; the cluster keeps only the newest");
    if (!l.as_json)
        printf("%-19s  %-8s %4s  %-22s %s\n", "TIME (UTC)", "KIND", "NODE", "ACTOR", "EVENT");
    else if (!l.follows)
        json_array(&l.json, NULL);
    err_t err;
    for (;;) {
        err = control_events_each(control(), &cursor, show, &l);
        if (err || !l.follows || fflush(stdout) != 0)
            break;
        usleep(FOLLOW_US);
    }
    if (l.as_json && !l.follows)
        json_end(&l.json);
    return err ? fail("%s", control()->error) : 0;
}
