/* The user that programs in an image believe they are. It changes no permission: the role does. */
#include "command.h"

#include <abi/mounts.h>
#include <fcntl.h>
#include <idl/cluster.h>
#include <os/account.h>
#include <os/service.h>
#include <os/startup.h>
#include <pwd.h>
#include <shoal/net_mounts.h>
#include <shoal/process_state.h>
#include <shoal/runtime.h>
#include <sys/stat.h>

#define LINE_BYTES 4096u
#define READ_MS    2000u

/* The fields of /etc/passwd; /etc/group begins with the same three, and then has the members. */
enum { NAME, PASSWORD, ID, GROUP, COMMENT, HOME, FIELDS, MEMBERS = GROUP };

/* Starts as zero. A group's line can have thousands of members. */
struct record {
    char *line;
    size_t capacity;
    char *fields[FIELDS];
};

static void record_free(struct record *r)
{
    free(r->line);
}

#define SCOPED_RECORD __attribute__((cleanup(record_free))) struct record

static bool read_record(FILE *file, struct record *r)
{
    char *rest = file && getline(&r->line, &r->capacity, file) >= 0 ? r->line : NULL;
    const bool is_read = rest;
    for (size_t i = 0; i < FIELDS; i++)
        r->fields[i] = rest ? strsep(&rest, ":\n") : "";
    return is_read;
}

/* `key` is a name or an id. As in Docker, a number is always an id. */
static bool find_record(const char *path, const char *key, struct record *r)
{
    FILE *file = fopen(path, "r");
    const size_t field = key[strspn(key, "0123456789")] ? NAME : ID;
    bool found = false;
    while (!found && read_record(file, r))
        found = strcmp(r->fields[field], key) == 0;
    if (file)
        fclose(file);
    return found;
}

static bool append_lines(const char *path, const char *lines)
{
    char last = '\n';
    int fd = open(path, O_RDWR | O_CREAT | O_APPEND, 0644);
    if (fd < 0)
        return false;
    const off_t bytes = lseek(fd, 0, SEEK_END);
    const bool is_written =
        (bytes <= 0 || pread(fd, &last, 1, bytes - 1) == 1) && dprintf(fd, "%s%s", last == '\n' ? "" : "\n", lines) > 0;
    if (!is_written && bytes >= 0) /* half a line would count as the account's record */
        (void)ftruncate(fd, bytes);
    return close(fd) == 0 && is_written;
}

/* The layer's copy is the account's, so its owner's bits apply. */
static bool add_lines(const char *path, const char *lines)
{
    struct stat status;
    const bool is_read_only = stat(path, &status) == 0 && !(status.st_mode & S_IWUSR);
    return (!is_read_only || chmod(path, status.st_mode | S_IWUSR) == 0) && append_lines(path, lines) &&
           (!is_read_only || chmod(path, status.st_mode) == 0);
}

typedef void line_writer(FILE *to, const struct passwd *account);

static void write_user(FILE *to, const struct passwd *account)
{
    fprintf(to, "%s:x:%u:%u::%s:/bin/sh\n", account->pw_name, account->pw_uid, account->pw_uid, account->pw_dir);
}

static void write_group(FILE *to, const struct passwd *account)
{
    fprintf(to, "%s:x:%u:\n", account->pw_name, account->pw_uid);
}

/* Writes a line for each account up to `last` whose id `file` lacks. */
static void write_missing(FILE *to, FILE *file, uint32_t last, line_writer *write_line)
{
    uint8_t known[OWNER_ACCOUNT_LAST / 8 + 1] = {0};
    for (SCOPED_RECORD r = {0}; read_record(file, &r);) {
        const unsigned long id = strtoul(r.fields[ID], NULL, 10);
        if (id <= OWNER_ACCOUNT_LAST)
            known[id / 8] |= 1u << id % 8;
    }
    for (uint32_t id = OWNER_ACCOUNT_FIRST; id <= last; id++) {
        if (known[id / 8] >> id % 8 & 1)
            continue;
        const struct passwd *account = getpwuid(id); /* NULL without the permission `read` */
        if (account)
            write_line(to, account);
        else if (id == os_account())
            write_line(to, &(struct passwd){.pw_name = "account", .pw_uid = id, .pw_dir = "/tmp"});
    }
}

static void add_missing(const char *path, uint32_t last, line_writer *write_line)
{
    char *lines = NULL;
    size_t bytes = 0;
    FILE *file = fopen(path, "r"), *missing = open_memstream(&lines, &bytes);
    if (missing)
        write_missing(missing, file, last, write_line);
    if (file)
        fclose(file);
    if (!missing || fclose(missing) != 0 || (bytes && !add_lines(path, lines)))
        warn("cannot add the accounts to %s", path);
    free(lines);
}

/* From this node's copy of the keys, so that no task's start waits for the leader. An account that got its id from a
 * restored home can lie beyond the counter. */
static uint32_t last_account(void)
{
    char digits[16] = "";
    (void)cluster_get_local(os_startup_handle(STARTUP_CLUSTER), os_deadline_ms(READ_MS), ACCOUNT_NEXT_ID_KEY, NULL,
                            digits, sizeof digits - 1, NULL);
    uint32_t last = (uint32_t)strtoul(digits, NULL, 10) - 1;
    if (last > OWNER_ACCOUNT_LAST)
        return os_account();
    while (getpwuid(last + 1))
        last++;
    return last > os_account() ? last : os_account();
}

void add_account(void)
{
    const uint32_t last = last_account();
    if (!user_is_account(last))
        return;
    drop_outdated_lines(os_account());
    add_missing("/etc/passwd", last, write_user);
    add_missing("/etc/group", last, write_group);
    update_groups(last);
}

static uint32_t id_of(const char *number, const char *kind)
{
    char *end;
    unsigned long id = strtoul(number, &end, 10);
    if (*end || end == number || id >= UINT32_MAX)
        errx(STATUS_CANNOT_RUN, "%s: no such %s in the image", number, kind);
    return (uint32_t)id;
}

static bool lists_member(char *members, const char *user)
{
    while (members && members[0])
        if (strcmp(strsep(&members, ","), user) == 0)
            return true;
    return false;
}

static int list_groups(const char *user, gid_t groups[SHOAL_GROUPS_MAX])
{
    int count = 0;
    SCOPED_RECORD group = {0};
    FILE *file = fopen("/etc/group", "r");
    while (count < SHOAL_GROUPS_MAX && read_record(file, &group))
        if (lists_member(group.fields[MEMBERS], user))
            groups[count++] = id_of(group.fields[ID], "group");
    if (file)
        fclose(file);
    return count;
}

/* Splits [USER][:[GROUP]], and returns the group or NULL. An empty user is root. */
static const char *split_user(const char *text, char user_out[LINE_BYTES])
{
    const size_t length = strcspn(text, ":");
    snprintf(user_out, LINE_BYTES, "%.*s%s", (int)length, text, length ? "" : "0");
    return text[length] && text[length + 1] ? text + length + 1 : NULL;
}

uint32_t user_id(const char *text)
{
    SCOPED_RECORD account = {0};
    char user[LINE_BYTES];
    (void)split_user(text, user);
    return id_of(find_record("/etc/passwd", user, &account) ? account.fields[ID] : user, "user");
}

void become_user(const char *text)
{
    static gid_t groups[SHOAL_GROUPS_MAX];
    SCOPED_RECORD account = {0};
    SCOPED_RECORD group = {0};
    char user[LINE_BYTES];
    const char *group_name = split_user(text, user);
    const bool is_known = find_record("/etc/passwd", user, &account);
    const uid_t user_id = id_of(is_known ? account.fields[ID] : user, "user");
    gid_t group_id;
    if (group_name)
        group_id = id_of(find_record("/etc/group", group_name, &group) ? group.fields[ID] : group_name, "group");
    else
        group_id = id_of(is_known ? account.fields[GROUP] : "0", "group");
    const int count = is_known && !group_name ? list_groups(account.fields[NAME], groups) : 0;
    if (shoal_assume_ids(user_id, group_id, count, groups) != 0)
        err(STATUS_CANNOT_RUN, "%s", text);
    if (is_known && account.fields[HOME][0] && setenv("HOME", account.fields[HOME], 1) != 0)
        err(STATUS_CANNOT_RUN, "HOME");
}

/* Images are built as root, so `pip install --user` and the like leave their files in root's home. */
void set_default_home(bool has_volume)
{
    SCOPED_RECORD root = {0};
    const char *callers = getenv("HOME");
    if (callers && (sched_path_is_in_mount(callers) || shoal_net_is_site_path(callers)))
        return;
    char outside[LINE_BYTES], in_mount[LINE_BYTES];
    snprintf(outside, sizeof outside, MOUNT_OUTSIDE "%s", callers ? callers : "");
    if (shoal_net_path_of(outside, in_mount, sizeof in_mount) == in_mount) { /* this root lacks the site path */
        if (setenv("HOME", in_mount, 1) != 0)
            err(STATUS_CANNOT_RUN, "HOME");
        return;
    }
    if (callers && strncmp(callers, MOUNT_DATA "/", sizeof MOUNT_DATA) == 0) {
        if (has_volume && setenv("HOME", outside, 1) != 0)
            err(STATUS_CANNOT_RUN, "HOME");
        return;
    }
    const bool has_home = find_record("/etc/passwd", "0", &root) && access(root.fields[HOME], F_OK) == 0;
    if (setenv("HOME", has_home ? root.fields[HOME] : "/tmp", 1) != 0)
        err(STATUS_CANNOT_RUN, "HOME");
}
