/* The user that programs in an image believe they are. It changes no permission: the role does. */
#include "command.h"

#include <abi/mounts.h>
#include <shoal/runtime.h>

#define LINE_BYTES 512u

/* The fields of /etc/passwd; /etc/group begins with the same three. */
enum { NAME, PASSWORD, ID, GROUP, COMMENT, HOME, FIELDS };

struct record {
    char line[LINE_BYTES];
    char *fields[FIELDS];
};

/* `key` is a name or an id. */
static bool find_record(const char *path, const char *key, struct record *r)
{
    FILE *file = fopen(path, "r");
    bool found = false;
    while (file && !found && fgets(r->line, sizeof r->line, file)) {
        char *rest = r->line;
        for (size_t i = 0; i < FIELDS; i++)
            r->fields[i] = rest ? strsep(&rest, ":\n") : "";
        found = strcmp(r->fields[NAME], key) == 0 || strcmp(r->fields[ID], key) == 0;
    }
    if (file)
        fclose(file);
    return found;
}

static struct inherited_ids ids_of(const char *number, const char *kind)
{
    char *end;
    unsigned long id = strtoul(number, &end, 10);
    if (*end || end == number || id >= UINT32_MAX)
        errx(STATUS_CANNOT_RUN, "%s: no such %s in the image", number, kind);
    return (struct inherited_ids){(uint32_t)id, (uint32_t)id, (uint32_t)id};
}

void become_user(const char *text)
{
    struct inherited_user *own = shoal_inherited_user();
    struct record account, group;
    char copy[LINE_BYTES], *group_name = copy;
    strlcpy(copy, text, sizeof copy);
    const char *user = strsep(&group_name, ":");
    const bool is_known = find_record("/etc/passwd", user, &account);
    own->user = ids_of(is_known ? account.fields[ID] : user, "user");
    if (group_name)
        own->group = ids_of(find_record("/etc/group", group_name, &group) ? group.fields[ID] : group_name, "group");
    else
        own->group = ids_of(is_known ? account.fields[GROUP] : "0", "group");
    own->group_count = 0;
    if (is_known && account.fields[HOME][0] && setenv("HOME", account.fields[HOME], 1) != 0)
        err(STATUS_CANNOT_RUN, "HOME");
}

/* Images are built as root, so `pip install --user` and the like leave their files in root's home. */
void set_default_home(void)
{
    struct record root;
    const char *callers = getenv("HOME");
    if (callers && strncmp(callers, MOUNT_DATA "/", sizeof MOUNT_DATA) == 0)
        return;
    const bool has_home = find_record("/etc/passwd", "0", &root) && access(root.fields[HOME], F_OK) == 0;
    if (setenv("HOME", has_home ? root.fields[HOME] : "/tmp", 1) != 0)
        err(STATUS_CANNOT_RUN, "HOME");
}
