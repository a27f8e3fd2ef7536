/* Keeps the cluster's groups in a root's /etc/group. They come first, so that their names win over the image's. */
#include "command.h"

#include <control/group_table.h>
#include <errno.h>
#include <os/startup.h>
#include <sys/stat.h>

#define GROUP_FILE "/etc/group"

struct text {
    char *at;
    size_t bytes;
};

static bool read_file(struct text *text)
{
    size_t capacity = 0;
    FILE *file = fopen(GROUP_FILE, "r");
    if (!file)
        return errno == ENOENT;
    const ssize_t bytes = getdelim(&text->at, &capacity, 0, file);
    const bool is_whole = feof(file);
    text->bytes = bytes > 0 ? (size_t)bytes : 0;
    fclose(file);
    return is_whole;
}

static bool is_of_cluster(const char *line)
{
    for (int field = 0; field < 2; field++) {
        line += strcspn(line, ":\n");
        if (*line++ != ':')
            return false;
    }
    return id_is_group((uint32_t)strtoul(line, NULL, 10));
}

static bool compose(const struct control_groups *groups, const struct text *old, struct text *text)
{
    FILE *to = open_memstream(&text->at, &text->bytes);
    if (!to)
        return false;
    for (size_t i = 0; i < groups->count; i++)
        fprintf(to, "%s:x:%u:%s\n", groups->at[i].name, groups->at[i].id, groups->at[i].members);
    for (size_t at = 0, length; at < old->bytes; at += length) {
        length = strcspn(old->at + at, "\n");
        length += at + length < old->bytes;
        if (!is_of_cluster(old->at + at))
            fwrite(old->at + at, 1, length, to);
    }
    const bool is_whole = !ferror(to);
    return fclose(to) == 0 && is_whole;
}

/* In one step, since programs of other logins may be reading it. */
static bool replace_file(const struct text *text, const char *draft)
{
    FILE *file = fopen(draft, "w");
    if (!file)
        return false;
    const bool is_written = fwrite(text->at, 1, text->bytes, file) == text->bytes && fchmod(fileno(file), 0644) == 0;
    return fclose(file) == 0 && is_written && rename(draft, GROUP_FILE) == 0;
}

void update_groups(uint32_t last_account)
{
    char draft[sizeof GROUP_FILE + 12];
    struct control_groups groups;
    struct text old = {0}, text = {0};
    if (control_groups_of_accounts(os_startup_handle(STARTUP_CLUSTER), last_account, &groups))
        return; /* as without the permission `read` */
    snprintf(draft, sizeof draft, GROUP_FILE ".%d", (int)getpid());
    bool is_done = read_file(&old) && compose(&groups, &old, &text);
    if (is_done && (text.bytes != old.bytes || (old.bytes && memcmp(text.at, old.at, old.bytes) != 0)))
        is_done = replace_file(&text, draft);
    if (!is_done && groups.count) {
        warn("cannot add the groups to " GROUP_FILE);
        (void)unlink(draft);
    }
    free(old.at);
    free(text.at);
    control_groups_free(&groups);
}
