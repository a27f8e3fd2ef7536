/* Finds the stored records of a job's output. The index grows with the attempts, not with the records. */
#include "log_reader.h"

#include <base/try.h>
#include <base/vector.h>
#include <errno.h>
#include <jobs/store.h>
#include <sys/stat.h>

#define OPEN_FILES_MAX 64u
#define RECENT         256u

void index_add(struct reader *r, const struct extent *extent)
{
    if (r->query->rank != CONTROL_ALL_RANKS && r->query->rank != extent->rank)
        return;
    if (GROW_ARRAY(&r->extents, r->count, 1, realloc))
        r->extents[r->count++] = *extent;
    else
        r->out_of_memory = true;
}

void index_close_files(struct reader *r)
{
    for (struct segment *segment = r->segments; segment; segment = segment->next) {
        if (segment->file)
            fclose(segment->file);
        segment->file = NULL;
    }
    r->open_files = 0;
}

static int open_segment(struct reader *r, struct segment *segment)
{
    if (segment->file)
        return 0;
    if (r->open_files == OPEN_FILES_MAX)
        index_close_files(r);
    segment->file = fopen(segment->path, "r");
    if (segment->file != NULL)
        r->open_files++;
    return segment->file ? 0 : errno;
}

int index_read(struct reader *r, struct segment *segment, long position, void *to, size_t bytes)
{
    int error = open_segment(r, segment);
    if (error)
        return error;
    if (ftell(segment->file) != position && fseek(segment->file, position, SEEK_SET) != 0)
        return errno;
    if (fread(to, 1, bytes, segment->file) == bytes)
        return 0;
    return ferror(segment->file) ? errno : EBADMSG;
}

static struct segment *segment_at(struct reader *r, const char *path)
{
    for (struct segment *known = r->segments; known; known = known->next)
        if (strcmp(known->path, path) == 0)
            return known;
    struct segment *segment = malloc(sizeof *segment + strlen(path) + 1);
    if (!segment)
        return NULL;
    *segment = (struct segment){.next = r->segments};
    memcpy(segment->path, path, strlen(path) + 1);
    return r->segments = segment;
}

struct log_resumption index_resumption(const struct reader *r, uint32_t allocation)
{
    return allocation < r->resumption_count ? r->resumptions[allocation].from : (struct log_resumption){0};
}

uint32_t index_next_origin(const struct reader *r, uint32_t rank, uint32_t allocation)
{
    for (size_t later = (size_t)allocation + 1; later < r->resumption_count; later++)
        if (r->resumptions[later].from.allocation && r->resumptions[later].rank == rank)
            return r->resumptions[later].from.allocation;
    return UINT32_MAX;
}

static int note_resumption(struct reader *r, struct segment *segment, const struct log_record *record)
{
    struct log_resumption from;
    TRY(index_read(r, segment, segment->scanned + (long)sizeof *record, &from, sizeof from));
    if (record->bytes != sizeof from || from.allocation >= record->allocation)
        return EBADMSG;
    if (record->allocation >= r->resumption_count) {
        const size_t count = (size_t)record->allocation + record->allocation / 2 + 1;
        struct resumed *all = realloc(r->resumptions, count * sizeof *all);
        if (!all)
            return ENOMEM;
        memset(all + r->resumption_count, 0, (count - r->resumption_count) * sizeof *all);
        r->resumptions = all;
        r->resumption_count = count;
    }
    r->resumptions[record->allocation] = (struct resumed){from, record->rank};
    return 0;
}

static int scan_records(struct reader *r, struct segment *segment, long size)
{
    size_t recent[RECENT] = {0}; /* by allocation: its extent of this scan, plus 1 */
    for (struct log_record record; size - segment->scanned >= (long)sizeof record;) {
        TRY(index_read(r, segment, segment->scanned, &record, sizeof record));
        if ((record.magic != LOG_FORMAT_1 && record.magic != LOG_FORMAT_2 && record.magic != LOG_LAST &&
             record.magic != LOG_RESUMED) ||
            record.rank >= JOB_TASKS_MAX)
            return EBADMSG;
        long end = segment->scanned + (long)sizeof record + record.bytes;
        if (end > size)
            break;
        if (record.magic == LOG_RESUMED)
            TRY(note_resumption(r, segment, &record));
        size_t *known = &recent[record.allocation % RECENT], before = r->count;
        if (*known && r->extents[*known - 1].allocation == record.allocation)
            r->extents[*known - 1].to = end;
        else
            index_add(
                r, &(struct extent){record.rank, record.allocation, record.offset, segment, {segment->scanned}, end});
        if (r->count > before)
            *known = r->count;
        segment->scanned = end;
    }
    return 0;
}

struct scan {
    struct reader *reader;
    int error; /* the first; one bad segment does not hide the others */
};

static int scan_segment(const char *path, void *context)
{
    struct scan *scan = context;
    struct segment *segment = segment_at(scan->reader, path);
    struct stat status;
    scan->reader->trimmed |= strcmp(strrchr(path, '/') + 1, STORE_LOG_TRIMMED) == 0;
    int error = ENOMEM;
    if (segment)
        error = open_segment(scan->reader, segment);
    if (!error) {
        if (fstat(fileno(segment->file), &status) == 0)
            error = scan_records(scan->reader, segment, status.st_size);
        else
            error = errno;
    }
    if (error != ENOENT && !scan->error) /* a writer removes old segments, and an empty one after a failure */
        scan->error = error;
    return 0;
}

int index_scan(struct reader *r)
{
    struct scan scan = {r, 0};
    index_close_files(r); /* an open file may show older data */
    TRY(store_log_segments(r->job.row.id, r->job.token, scan_segment, &scan));
    return scan.error;
}
