/* /v1/processes and the nodes' kernel logs. These handlers run in a process with the token's role. */
#include "http/http.h"

#include <control/processes.h>

void api_processes(struct exchange *x)
{
    bool all = false;
    watch_for_gaps(x);
    if (query_flag(x, "all", &all))
        controlled(x, control_processes_write(&x->control, &x->json, all));
}

void api_process_kill(struct exchange *x)
{
    char word[SHOAL_KEY_MAX + 1];
    uint64_t id;
    uint32_t signal;
    if (!query_text(x, "signal", word))
        return;
    if (!control_signal_read(word[0] ? word : "TERM", &signal))
        refuse(x, 400, "'%s' is not a signal such as TERM or 9", word);
    else if (!control_process_id_read(x->name, &id))
        refuse(x, 400, "'%s' is not a process id such as 2.17", x->name);
    else if (controlled(x, control_process_signal(&x->control, id, signal)))
        fputs("{}\n", x->json.out);
}

void api_node_log(struct exchange *x)
{
    char process[SHOAL_KEY_MAX + 1];
    x->type = TYPE_TEXT;
    if (query_text(x, "process", process))
        controlled(x, control_kernel_log(&x->control, x->name, process[0] ? process : NULL, x->json.out));
}
