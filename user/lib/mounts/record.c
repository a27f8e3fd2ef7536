/* Reads and writes the table of mounts. A stored record passes the same checks as a new one. */
#include <base/assert.h>
#include <base/format.h>
#include <mounts/record.h>
#include <string.h>

#define HEADER       "mounts 1\n"
#define HEADER_BYTES (sizeof HEADER - 1)

#define OPTIONS_BYTES (NET_SITE_PATH_MAX + 64u)

static_assert(NET_MOUNTS_MAX <= 32, "a bit for each number");

/* ---- one record ---- */

static bool is_alphanumeric(char c)
{
    return (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
}

static bool is_made_of(const char *text, const char *punctuation)
{
    for (const char *at = text; *at; at++)
        if (!is_alphanumeric(*at) && !strchr(punctuation, *at))
            return false;
    return text[0];
}

static bool has_control_character(const char *text)
{
    for (; *text; text++)
        if ((uint8_t)*text < ' ' || *text == 0x7f)
            return true;
    return false;
}

#define NAME_RULE "a name has 1 to 24 letters, digits, '-', '_' or '.', and begins with a letter or digit"

static const char *fault_of_site_path(const char *path)
{
    if (path[0] != '/')
        return "the path must be absolute";
    if (!is_made_of(path, "/-_.+@"))
        return "the path may contain only letters, digits and the characters /-_.+@";
    for (const char *slash = path; slash; slash = strchr(slash + 1, '/'))
        if (!slash[1] || slash[1] == '/' || slash[1] == '.')
            return "no name in the path may be empty or begin with a dot";
    return NULL;
}

static const char *fault_of(const struct mount_record *record)
{
    if (record->site_path[0] && fault_of_site_path(record->site_path))
        return fault_of_site_path(record->site_path);
    if (!is_alphanumeric(record->name[0]) || !is_made_of(record->name, "-_."))
        return NAME_RULE;
    if (!is_made_of(record->host, "-_.:"))
        return "the host must be a DNS name or an address";
    if (record->export[0] != '/')
        return "the export must be an absolute path";
    return has_control_character(record->export) ? "the export contains a control character" : NULL;
}

static bool copy_text(char *to, size_t capacity, const char *from, size_t bytes)
{
    if (bytes >= capacity)
        return false;
    memcpy(to, from, bytes);
    to[bytes] = 0;
    return strlen(to) == bytes;
}

const char *mount_record_begin(struct mount_record *record, const char *name, const char *source)
{
    const bool is_bracketed = source[0] == '[';
    const char *host = is_bracketed ? source + 1 : source, *end = strchr(host, is_bracketed ? ']' : ':');
    *record = (struct mount_record){0};
    if (!copy_text(record->name, sizeof record->name, name, strlen(name)))
        return NAME_RULE;
    const char *colon = end && is_bracketed ? end + 1 : end;
    if (!colon || *colon != ':')
        return "expected HOST:/PATH";
    const char *export = colon + 1;
    if (!copy_text(record->host, sizeof record->host, host, (size_t)(end - host)))
        return "the host name is too long";
    return copy_text(record->export, sizeof record->export, export, strlen(export)) ? fault_of(record)
                                                                                    : "the export's path is too long";
}

const char *mount_path_below(const char *path, const char *directory)
{
    const size_t bytes = strlen(directory);
    if (!bytes || strncmp(path, directory, bytes) != 0 || (path[bytes] && path[bytes] != '/'))
        return NULL;
    return path + bytes;
}

/* Shoal has these on a node or in an image, or every image needs its own. A stored record is not checked against them,
 * so that the list can grow. */
static bool is_reserved(const char *path)
{
    static const char *const tops[] = {"/bin",   "/data", "/dev",  "/etc",  "/example", "/lib",
                                       "/lib64", "/net",  "/proc", "/sbin", "/share",   "/shoal",
                                       "/svc",   "/sym",  "/sys",  "/tmp",  "/usr"};
    for (size_t i = 0; i < sizeof tops / sizeof *tops; i++)
        if (mount_path_below(path, tops[i]))
            return true;
    return false;
}

const char *mount_record_set_site_path(struct mount_record *record, const char *path)
{
    char site_path[sizeof record->site_path];
    size_t bytes = strlen(path);
    while (bytes > 1 && path[bytes - 1] == '/')
        bytes--;
    if (!copy_text(site_path, sizeof site_path, path, bytes))
        return "the path is longer than 127 bytes";
    if (strcmp(site_path, "/") == 0 || is_reserved(site_path))
        return "the system has its own files there";
    const char *fault = fault_of_site_path(site_path);
    if (!fault)
        strcpy(record->site_path, site_path);
    return fault;
}

char *mount_record_path(const struct mount_record *record, char path_out[NET_MOUNT_PATH_BYTES])
{
    base_format(path_out, NET_MOUNT_PATH_BYTES, NET_DIRECTORY "/%s", record->name);
    return path_out;
}

char *mount_record_source(const struct mount_record *record, char source_out[MOUNT_SOURCE_BYTES])
{
    base_format(source_out, MOUNT_SOURCE_BYTES, strchr(record->host, ':') ? "[%s]:%s" : "%s:%s", record->host,
                record->export);
    return source_out;
}

char *mount_record_argument(const struct mount_record *record, char argument_out[MOUNT_ARGUMENT_BYTES])
{
    base_format(argument_out, MOUNT_ARGUMENT_BYTES, "%s.%llu", record->name, (unsigned long long)record->id);
    return argument_out;
}

/* ---- reading the table ---- */

static bool take_text(const struct mount_table *table, uint32_t *at, char separator, char *to, size_t capacity)
{
    const uint32_t start = *at;
    while (*at < table->bytes && table->text[*at] != separator)
        ++*at;
    return *at < table->bytes && copy_text(to, capacity, table->text + start, (*at)++ - start);
}

static bool take_number(const struct mount_table *table, uint32_t *at, uint64_t *number_out)
{
    char digits[20]; /* too few for an overflow */
    if (!take_text(table, at, ' ', digits, sizeof digits))
        return false;
    *number_out = 0;
    for (const char *digit = digits; *digit; digit++) {
        if (*digit < '0' || *digit > '9')
            return false;
        *number_out = *number_out * 10 + (uint64_t)(*digit - '0');
    }
    return digits[0];
}

static bool read_options(char *options, struct mount_record *r)
{
    r->flags = 0;
    r->site_path[0] = 0;
    for (char *option = options, *next; option; option = next) {
        next = strchr(option, ',');
        if (next)
            *next++ = 0;
        if (option == options && strcmp(option, "ro") == 0)
            r->flags |= NET_MOUNT_READ_ONLY;
        else if (option != options && strcmp(option, "locks=cluster") == 0)
            r->flags |= NET_MOUNT_CLUSTER_LOCKS;
        else if (option != options && strncmp(option, "at=/", strlen("at=/")) == 0 &&
                 strlen(option + strlen("at=")) <= NET_SITE_PATH_MAX)
            strcpy(r->site_path, option + strlen("at="));
        else if (option != options || strcmp(option, "rw") != 0)
            return false;
    }
    return true;
}

bool mount_table_next(const struct mount_table *table, uint32_t *position, struct mount_record *record_out)
{
    struct mount_record *r = record_out;
    char options[OPTIONS_BYTES];
    uint64_t number;
    ASSERT(table->bytes <= sizeof table->text);
    if (!*position && (table->bytes < HEADER_BYTES || memcmp(table->text, HEADER, HEADER_BYTES) != 0))
        return false;
    if (!*position)
        *position = HEADER_BYTES;
    uint32_t at = *position;
    if (!take_number(table, &at, &r->id) || !take_number(table, &at, &number) ||
        !take_text(table, &at, ' ', options, sizeof options) || !take_text(table, &at, ' ', r->name, sizeof r->name) ||
        !take_text(table, &at, ' ', r->host, sizeof r->host) ||
        !take_text(table, &at, '\n', r->export, sizeof r->export))
        return false;
    if (number >= NET_MOUNTS_MAX || !read_options(options, r) || fault_of(r))
        return false;
    r->number = (uint32_t)number;
    *position = at;
    return true;
}

bool mount_table_find(const struct mount_table *table, const char *name, struct mount_record *record_out)
{
    for (uint32_t position = 0; mount_table_next(table, &position, record_out);)
        if (strcmp(record_out->name, name) == 0)
            return true;
    return false;
}

bool mount_table_is_readable(const struct mount_table *table)
{
    struct mount_record record;
    uint32_t position = 0;
    while (mount_table_next(table, &position, &record))
        continue;
    return position == table->bytes;
}

bool mount_table_find_overlap(const struct mount_table *table, const struct mount_record *record,
                              struct mount_record *other_out)
{
    for (uint32_t position = 0; mount_table_next(table, &position, other_out);)
        if (strcmp(other_out->name, record->name) != 0 && (mount_path_below(record->site_path, other_out->site_path) ||
                                                           mount_path_below(other_out->site_path, record->site_path)))
            return true;
    return false;
}

/* ---- changing it ---- */

/* Replaces the text from `start` to `end` with the record's line. */
static err_t write_line(struct mount_table *table, uint32_t start, uint32_t end, const struct mount_record *record)
{
    char line[MOUNT_TABLE_BYTES];
    ASSERT(!fault_of(record));
    base_format(line, sizeof line, "%s%llu %u %s%s%s%s %s %s %s\n", table->bytes ? "" : HEADER,
                (unsigned long long)record->id, record->number, record->flags & NET_MOUNT_READ_ONLY ? "ro" : "rw",
                record->flags & NET_MOUNT_CLUSTER_LOCKS ? ",locks=cluster" : "", record->site_path[0] ? ",at=" : "",
                record->site_path, record->name, record->host, record->export);
    const uint32_t bytes = (uint32_t)strlen(line), kept = table->bytes - (end - start);
    if (bytes > sizeof table->text - kept)
        return E_FULL;
    memmove(table->text + start + bytes, table->text + end, table->bytes - end);
    memcpy(table->text + start, line, bytes);
    table->bytes = kept + bytes;
    return E_OK;
}

err_t mount_table_add(struct mount_table *table, struct mount_record *record)
{
    struct mount_record other;
    uint32_t free_numbers = UINT32_MAX >> (32 - NET_MOUNTS_MAX);
    ASSERT(mount_table_is_readable(table));
    if (mount_table_find(table, record->name, &other))
        return E_EXISTS;
    for (uint32_t position = 0; mount_table_next(table, &position, &other);)
        free_numbers &= ~(1u << other.number);
    if (!free_numbers)
        return E_FULL;
    record->number = (uint32_t)__builtin_ctz(free_numbers);
    return write_line(table, table->bytes, table->bytes, record);
}

err_t mount_table_update(struct mount_table *table, const struct mount_record *record)
{
    struct mount_record old;
    for (uint32_t start = HEADER_BYTES, end = 0; mount_table_next(table, &end, &old); start = end)
        if (old.id == record->id && strcmp(old.name, record->name) == 0)
            return write_line(table, start, end, record);
    return E_NOT_FOUND;
}

err_t mount_table_remove(struct mount_table *table, const char *name)
{
    struct mount_record record;
    for (uint32_t start = HEADER_BYTES, end = 0; mount_table_next(table, &end, &record); start = end) {
        if (strcmp(record.name, name) != 0)
            continue;
        memmove(table->text + start, table->text + end, table->bytes - end);
        table->bytes -= end - start;
        return E_OK;
    }
    return E_NOT_FOUND;
}
