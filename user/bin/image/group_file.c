/* Keeps the cluster's groups in a root's /etc/group. They come first, so that their names win over the image's.
 * Also takes an account's outdated lines out of /etc/passwd and /etc/group. */
#include "command.h"

#include <control/group_table.h>
#include <errno.h>
#include <os/account_site.h>
#include <os/startup.h>
#include <pwd.h>
#include <shoal/net_mounts.h>
#include <sys/stat.h>

#define GROUP_FILE  "/etc/group"
#define PASSWD_FILE "/etc/passwd"

struct text {
    char *at;
    size_t bytes;
};

static bool read_file(const char *path, struct text *text)
{
    size_t capacity = 0;
    FILE *file = fopen(path, "r");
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
        if (at + length < old->bytes)
            length++;
        if (!is_of_cluster(old->at + at))
            fwrite(old->at + at, 1, length, to);
    }
    const bool is_whole = !ferror(to);
    return fclose(to) == 0 && is_whole;
}

/* In one step, since programs of other logins may be reading it. */
static bool replace_file(const char *path, const struct text *text)
{
    char draft[sizeof PASSWD_FILE + 12];
    snprintf(draft, sizeof draft, "%s.%d", path, (int)getpid());
    FILE *file = fopen(draft, "w");
    if (!file)
        return false;
    const bool is_written = fwrite(text->at, 1, text->bytes, file) == text->bytes && fchmod(fileno(file), 0644) == 0;
    if (fclose(file) == 0 && is_written && rename(draft, path) == 0)
        return true;
    const int error = errno;
    (void)unlink(draft);
    errno = error;
    return false;
}

void update_groups(uint32_t last_account)
{
    struct control_groups groups;
    struct text old = {0}, text = {0};
    if (control_groups_of_accounts(os_startup_handle(STARTUP_CLUSTER), last_account, &groups))
        return; /* as without the permission `read` */
    bool is_done = read_file(GROUP_FILE, &old) && compose(&groups, &old, &text);
    if (is_done && (text.bytes != old.bytes || (old.bytes && memcmp(text.at, old.at, old.bytes) != 0)))
        is_done = replace_file(GROUP_FILE, &text);
    if (!is_done && groups.count)
        warn("cannot add the groups to " GROUP_FILE);
    free(old.at);
    free(text.at);
    control_groups_free(&groups);
}

/* Drops the line that has `mark` after its name, unless it begins with `present`. Returns whether it did. */
static bool drop_line(const char *path, const char *mark, const char *present)
{
    struct text text = {0};
    char *line = read_file(path, &text) && text.bytes ? strstr(text.at, mark) : NULL;
    while (line && line > text.at && line[-1] != '\n')
        line--;
    const char *end = line ? strchr(line, '\n') : NULL;
    bool is_dropped = end && strncmp(line, present, strlen(present)) != 0;
    if (is_dropped) {
        memmove(line, end + 1, text.bytes - (size_t)(end + 1 - text.at));
        text.bytes -= (size_t)(end + 1 - line);
        is_dropped = replace_file(path, &text);
    }
    free(text.at);
    return is_dropped;
}

/* The image may have a user of its own with this id, but not with a home in /data/home or in a mount. */
static bool has_accounts_home(const char *mark)
{
    struct text text = {0};
    char *home = read_file(PASSWD_FILE, &text) && text.bytes ? strstr(text.at, mark) : NULL;
    bool is_accounts = false;
    if (home) {
        home += strlen(mark);
        home[strcspn(home, ":\n")] = 0;
        is_accounts =
            sched_path_is_under(home, ACCOUNT_HOMES) || sched_path_is_in_mount(home) || shoal_net_is_site_path(home);
    }
    free(text.at);
    return is_accounts;
}

void drop_outdated_lines(uint32_t id)
{
    char mark[64], present[sizeof mark + ACCOUNT_NAME_MAX + ACCOUNT_HOME_BYTES];
    const struct passwd *account = user_is_account(id) ? getpwuid(id) : NULL;
    snprintf(mark, sizeof mark, ":x:%u:%u::", id, id);
    if (!account || !has_accounts_home(mark))
        return;
    snprintf(present, sizeof present, "%s%s%s:", account->pw_name, mark, account->pw_dir);
    if (!drop_line(PASSWD_FILE, mark, present))
        return;
    snprintf(mark, sizeof mark, ":x:%u:\n", id);
    snprintf(present, sizeof present, "%s:", account->pw_name);
    (void)drop_line(GROUP_FILE, mark, present);
}
