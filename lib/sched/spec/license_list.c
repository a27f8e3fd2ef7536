/* Reads the licenses that a job asks for. */
#include <sched/licenses.h>
#include <string.h>

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* Scripts for Slurm name the licenses of a server as NAME@SERVER. */
static bool is_name_character(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || is_digit(c) || (c && strchr("._-@", c));
}

static bool read_name(const char **text, char name[JOB_LICENSE_NAME_MAX + 1])
{
    size_t length = 0;
    while (length < JOB_LICENSE_NAME_MAX && is_name_character(**text))
        name[length++] = *(*text)++;
    name[length] = 0;
    return length != 0;
}

/* `--licenses none` asks for no license. */
bool sched_license_name_is_valid(const char *name)
{
    char read[JOB_LICENSE_NAME_MAX + 1];
    return read_name(&name, read) && !*name && strcmp(read, "none") != 0;
}

static uint64_t read_count(const char **text)
{
    uint64_t count = 0;
    if (**text != ':')
        return 1;
    for (++*text; is_digit(**text) && count <= JOB_LICENSE_COUNT_MAX; ++*text)
        count = count * 10 + (uint64_t)(**text - '0');
    return count;
}

/* The list's count if it lacks the name. */
static uint32_t index_of(const struct sched_license_list *list, const char *name)
{
    uint32_t i = 0;
    while (i < list->count && strcmp(list->needs[i].name, name) != 0)
        i++;
    return i;
}

bool sched_licenses_read(const char *text, struct sched_license_list *list)
{
    for (list->count = 0; text; text = *text ? text + 1 : NULL) {
        struct sched_license_need need = {0};
        const uint64_t count = read_name(&text, need.name) ? read_count(&text) : 0;
        const uint32_t i = index_of(list, need.name);
        const uint64_t sum = count + (i < list->count ? list->needs[i].count : 0);
        if (!count || sum > JOB_LICENSE_COUNT_MAX || i == SCHED_JOB_LICENSES || (*text && *text != ','))
            return false;
        need.count = (uint32_t)sum;
        list->needs[i] = need;
        if (i == list->count)
            list->count++;
    }
    return true;
}

uint32_t sched_licenses_need(const char *text, const char *name)
{
    struct sched_license_list list;
    if (!sched_licenses_read(text, &list))
        return 0;
    const uint32_t i = index_of(&list, name);
    return i < list.count ? list.needs[i].count : 0;
}
