/* Shows maintenance windows as reservations. */
#include "planning.h"

#define NO_RESERVATIONS "No reservations in the system"
#define LIST_FORMAT     "%-*s  %8s  %19s  %19s  %11s  %s\n"

const struct job_window_row *slurm_window(uint32_t index)
{
    static struct job_window_row *rows;
    static uint32_t count;
    static bool is_read;
    if (!is_read)
        slurm_check(control_windows(control(), &rows, &count));
    is_read = true;
    return index < count ? &rows[index] : NULL;
}

struct node_set slurm_window_nodes(const struct job_window_row *window)
{
    struct node_set nodes = window->nodes.is_listed ? (struct node_set){0} : *slurm_nodes();
    for (uint32_t i = 0; i < window->nodes.count; i++)
        node_set_add(&nodes, window->nodes.numbers[i]);
    return nodes;
}

bool slurm_is_in_maintenance(uint32_t node)
{
    static struct node_set closed;
    static bool is_known;
    for (uint32_t i = 0; !is_known && slurm_window(i); i++) {
        const struct node_set nodes = slurm_window_nodes(slurm_window(i));
        if (control_window_has_begun(slurm_window(i)))
            node_set_unite(&closed, &nodes);
    }
    is_known = true;
    return node_set_has(&closed, node);
}

static const char *state_of(const struct job_window_row *window)
{
    return control_window_has_begun(window) ? "ACTIVE" : "INACTIVE";
}

static const char *duration_of(const struct job_window_row *window)
{
    return window->end_s ? slurm_duration(window->end_s - window->start_s, true) : "UNLIMITED";
}

static void show_window(const struct job_window_row *window, bool is_one_line)
{
    const char *next_line = is_one_line ? " " : "\n   ";
    const struct node_set set = slurm_window_nodes(window);
    uint32_t nodes = 0, cpus = 0;
    EACH_NODE_OF (node, &set) {
        if (slurm_node(node)->node != 0)
            nodes++;
        cpus += slurm_node(node)->millicores / 1000;
    }
    printf("ReservationName=%s StartTime=%s EndTime=%s Duration=%s%s", window->name,
           slurm_date(window->start_s, "Unknown"), slurm_date(window->end_s, "Unknown"), duration_of(window),
           next_line);
    printf("Nodes=%s NodeCnt=%u CoreCnt=%u Flags=MAINT,IGNORE_JOBS,%s%s", nodes ? slurm_set_list(&set) : "(null)",
           nodes, cpus, window->nodes.is_listed ? "SPEC_NODES" : "ALL_NODES", next_line);
    printf("Users=root State=%s\n%s", state_of(window), is_one_line ? "" : "\n");
}

int slurm_show_reservations(const char *names, bool is_one_line)
{
    uint32_t shown = 0;
    for (uint32_t i = 0; slurm_window(i); i++) {
        if (list_has(names, slurm_window(i)->name)) {
            show_window(slurm_window(i), is_one_line);
            shown++;
        }
    }
    if (!shown && names)
        return printf("Reservation %s not found\n", names), 1;
    if (!shown)
        puts(NO_RESERVATIONS);
    return 0;
}

int slurm_list_reservations(bool has_heading)
{
    const struct job_window_row *window;
    size_t width = strlen("RESV_NAME");
    for (uint32_t i = 0;; i++) {
        window = slurm_window(i);
        if (!window)
            break;
        if (strlen(window->name) > width)
            width = strlen(window->name);
    }
    if (!slurm_window(0))
        puts(NO_RESERVATIONS);
    else if (has_heading)
        printf(LIST_FORMAT, (int)width, "RESV_NAME", "STATE", "START_TIME", "END_TIME", "DURATION", "NODELIST");
    for (uint32_t i = 0;; i++) {
        window = slurm_window(i);
        if (!window)
            break;
        const struct node_set nodes = slurm_window_nodes(window);
        printf(LIST_FORMAT, (int)width, window->name, state_of(window), slurm_date(window->start_s, "Unknown"),
               slurm_date(window->end_s, "Unknown"), duration_of(window), slurm_set_list(&nodes));
    }
    return 0;
}
