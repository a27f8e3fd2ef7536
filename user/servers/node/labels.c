/* Gives this node the labels of `labels` in shoal.conf. A key remembers them, so that a label that leaves the setting
 * is removed, and one that `job label` gave is not. */
#include "server.h"

#include <control/jobs.h>

#define LABELS_PREFIX NODE_KEY_PREFIX "labels/"
#define LIMIT_MS      5000u

enum { TEXT_BYTES = 300, WORDS_MAX = TEXT_BYTES / 2 };

static bool has_label(const char *list, const char *name, size_t length)
{
    for (;; list += strcspn(list, ", \t")) {
        list += strspn(list, ", \t");
        if (!*list)
            break;
        if (strncmp(list, name, length) == 0 && list[length] == '=')
            return true;
    }
    return false;
}

/* Splits both lists in place. Removals come first, since the labels have a size limit. */
static void list_changes(char *before, char *wanted, char **changes)
{
    for (char *word = strsep(&before, ", \t"); word; word = strsep(&before, ", \t")) {
        char *equals = strchr(word, '=');
        if (equals && equals[1] && !has_label(wanted, word, (size_t)(equals - word))) {
            strcpy(equals, "-");
            *changes++ = word;
        }
    }
    for (char *word = strsep(&wanted, ", \t"); word; word = strsep(&wanted, ", \t"))
        if (word[0])
            *changes++ = word;
    *changes = NULL;
}

bool labels_apply(const struct cluster_status *status)
{
    const char *setting = os_setting("labels") ? os_setting("labels") : "";
    char key[sizeof LABELS_PREFIX + 16], node[12], stored[TEXT_BYTES] = "", record[TEXT_BYTES], wanted[TEXT_BYTES];
    char *changes[WORDS_MAX + 1];
    struct control c;
    snprintf(key, sizeof key, LABELS_PREFIX "%llx", (unsigned long long)status->node_id[0]);
    (void)cluster_get_local(shoal_cluster(), DEADLINE_NEVER, key, NULL, stored, sizeof stored - 1, NULL);
    if (!setting[0] && !stored[0])
        return true;
    snprintf(record, sizeof record, "%u %s", NODE_RECORD_FORMAT, setting);
    const bool changed = strcmp(record, stored) != 0;
    snprintf(node, sizeof node, "%u", status->node);
    strlcpy(wanted, setting, sizeof wanted);
    list_changes(stored, wanted, changes);
    control_open(&c, shoal_cluster(), os_deadline_ms(LIMIT_MS));
    err_t err = control_node_label(&c, node, changes);
    /* The scheduler also refuses a node that it does not know yet. Any other refusal is final. */
    const bool is_known = err == E_CONFLICT && control_job_node_is_known(&c, status->node);
    if (is_known)
        err = control_node_label(&c, node, changes);
    control_close(&c);
    if (err == E_INVALID || (err == E_CONFLICT && is_known)) {
        os_log_error("node: cannot set the labels of shoal.conf: %s", c.error);
        return true;
    }
    if (!err && !setting[0])
        err = shoal_delete(shoal_cluster(), os_deadline_ms(LIMIT_MS), key, SHOAL_ANY_REVISION);
    else if (!err && changed)
        err =
            shoal_put(shoal_cluster(), os_deadline_ms(LIMIT_MS), key, record, strlen(record), SHOAL_ANY_REVISION, NULL);
    return !err;
}
