/* Reads the archive, selects members, and lists them, prints them or passes them to extract.c. */
#include "tar_command.h"

#include <sys/param.h>
#include <time.h>

#define END_MARK_BYTES 1024

static struct archive *archive;
static struct archive_entry *entry;
static la_int64_t data_end; /* of the member's last piece */
static bool *was_found;     /* for each included name */

static _Noreturn void fail_to_read(const char *cause)
{
    const la_int64_t header = archive_read_header_position(archive); /* negative after a fatal error */
    errx(1, "cannot read the archive at byte %lld: %s", (long long)(header < 0 ? stream_position() : header),
         cause ? cause : "a header is truncated or damaged");
}

/* Returns false at the end. A warning means that libarchive has ignored a part of a header, so it is an error too. */
static bool has_more(int result)
{
    if (result != ARCHIVE_OK && result != ARCHIVE_EOF)
        fail_to_read(archive_error_string(archive));
    return result == ARCHIVE_OK;
}

bool read_piece(struct piece *out)
{
    if (!has_more(archive_read_data_block(archive, &out->at, &out->bytes, &out->offset)))
        return false;
    const bool ascends = out->offset >= data_end;
    data_end = out->offset + (la_int64_t)out->bytes;
    if (!ascends || data_end > archive_entry_size(entry))
        fail_to_read("the map of a sparse file is damaged");
    return true;
}

static void print_bytes(const void *at, size_t bytes)
{
    if (fwrite(at, 1, bytes, stdout) != bytes)
        err(1, "write error");
}

static void print_zeros(la_int64_t bytes)
{
    static char zeros[BUFFER_BYTES];
    for (; bytes > 0; bytes -= BUFFER_BYTES)
        print_bytes(zeros, (size_t)MIN(bytes, BUFFER_BYTES));
}

static void print_data(void)
{
    struct piece piece;
    for (la_int64_t printed = 0; read_piece(&piece); printed = data_end) {
        print_zeros(piece.offset - printed);
        print_bytes(piece.at, piece.bytes);
    }
    print_zeros(archive_entry_size(entry) - data_end);
}

static void list_owner(FILE *out, const char *name, la_int64_t id, char separator)
{
    if (name && *name && !settings.numeric_owner)
        fprintf(out, "%s%c", name, separator);
    else
        fprintf(out, "%lld%c", (long long)id, separator);
}

static void list(FILE *out, const char *name)
{
    if (settings.verbosity == 1) {
        fprintf(out, "%s\n", name);
        return;
    }
    const char *mode = archive_entry_strmode(entry), *first = archive_entry_hardlink(entry);
    const char *target = first ? first : archive_entry_symlink(entry);
    const struct tm *time = localtime(&(time_t){archive_entry_mtime(entry)});
    char date[40] = "?";
    if (time)
        (void)strftime(date, sizeof date, "%Y-%m-%d %H:%M:%S", time);
    fprintf(out, "%c%.9s ", first ? '-' : mode[0], mode + 1);
    list_owner(out, archive_entry_uname(entry), archive_entry_uid(entry), '/');
    list_owner(out, archive_entry_gname(entry), archive_entry_gid(entry), ' ');
    fprintf(out, "%9lld %s %s%s%s\n", (long long)archive_entry_size(entry), date, name, target ? " -> " : "",
            target ? target : "");
}

static bool is_excluded(const char *name)
{
    size_t length = strlen(name);
    while (length && name[length - 1] == '/') /* a pattern for a directory's entries must not match it */
        length--;
    char *path = allocated(strndup(name, length));
    const bool result = name_is_excluded(path, settings.excluded.count);
    free(path);
    return result;
}

static bool is_selected(const char *name)
{
    bool is_included = !settings.included.count;
    for (size_t i = 0; i < settings.included.count; i++)
        if (!(is_included && was_found[i]) && name_matches(settings.included.at[i], name))
            is_included = was_found[i] = true;
    return is_included && !is_excluded(name);
}

/* Applies --strip-components. The result may be empty, and is never absolute. */
static const char *stripped(const char *name)
{
    for (uint64_t i = 0; i < settings.strip_components && *name; i++) {
        name += strcspn(name, "/");
        name += strspn(name, "/");
    }
    return name;
}

static void extract(const char *name)
{
    const char *first = archive_entry_hardlink(entry), *rest = stripped(name);
    size_t length = strlen(rest);
    while (length && rest[length - 1] == '/')
        length--;
    if (!*name && archive_entry_filetype(entry) != AE_IFDIR)
        complain("a file in the archive has no name");
    if (!length)
        return;
    char *path = allocated(strndup(rest, length));
    extract_member(entry, path, first ? stripped(name_inside(first)) : NULL);
    free(path);
}

static void read_member(void)
{
    const char *stored = archive_entry_pathname(entry), *name = name_inside(stored ? stored : "");
    data_end = 0;
    if (!is_selected(name))
        return;
    if (settings.verbosity)
        list(settings.to_stdout && settings.extracts ? stderr : stdout, name);
    if (!settings.extracts)
        return;
    if (!archive_entry_filetype(entry) && !archive_entry_hardlink(entry))
        complain("%s: it continues a file of another volume", name);
    else if (!settings.to_stdout)
        extract(name);
    else if (archive_entry_filetype(entry) == AE_IFREG)
        print_data();
}

/* Only the mark tells a whole archive from one that was cut between two members. libarchive needs none, and also stops
 * at a single block of zeros. */
static void check_end_mark(void)
{
    const la_int64_t end = archive_filter_bytes(archive, 0);
    if (end - archive_read_header_position(archive) >= END_MARK_BYTES)
        return;
    if (end != stream_position())
        fail_to_read(NULL);
    complain("the archive has no end mark, so it may be truncated");
}

void read_archive(void)
{
    archive = allocated(archive_read_new());
    was_found = allocated(calloc(settings.included.count + 1, sizeof *was_found));
    (void)has_more(archive_read_support_format_tar(archive));
    (void)has_more(archive_read_open2(archive, NULL, NULL, stream_read, stream_skip, NULL));
    extract_begin();
    while (has_more(archive_read_next_header(archive, &entry)))
        read_member();
    extract_finish();
    check_end_mark();
    for (size_t i = 0; i < settings.included.count; i++)
        if (!was_found[i] && !is_excluded(settings.included.at[i]))
            complain("%s: not found in archive", settings.included.at[i]);
}
