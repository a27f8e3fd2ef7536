/* The oracles' records of files and openers. */
#include "oracles.h"

#include <stdarg.h>

#define BUCKETS 16381u

static struct observed_file *files[BUCKETS];
static struct observed_opener *openers[BUCKETS];

uint64_t moment_now(void)
{
    static uint64_t moments;
    return ++moments;
}

void *oracle_allocate(size_t bytes)
{
    void *memory = calloc(1, bytes);
    EXPECT(memory);
    return memory;
}

void violated(const char *sentence, const char *format, ...)
{
    char details[300];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(details, sizeof details, format, arguments);
    va_end(arguments);
    fail("\"%s\" is violated: %s", sentence, details);
}

struct observed_call call_begin(struct fs *fs)
{
    contents_note_forgery();
    return (struct observed_call){fs, moment_now(), true_now()};
}

struct observed_file *observed_file_of(uint64_t id)
{
    struct observed_file **link = &files[id % BUCKETS];
    while (*link && ((*link)->id != id || (*link)->fresh_starts != world.fresh_starts))
        link = &(*link)->next;
    if (!*link) {
        *link = oracle_allocate(sizeof **link);
        **link = (struct observed_file){.fresh_starts = world.fresh_starts, .id = id};
    }
    return *link;
}

static struct observed_opener **find_opener(const struct fs *fs, uint64_t id)
{
    struct observed_opener **link = &openers[id % BUCKETS];
    while (*link && ((*link)->id != id || (*link)->fs != fs))
        link = &(*link)->next;
    return link;
}

struct observed_opener *observed_opener_of(const struct opener *o)
{
    const struct fs *fs = o->file->fs;
    struct observed_opener **link = find_opener(fs, o->id);
    if (!*link) {
        *link = oracle_allocate(sizeof **link);
        **link = (struct observed_opener){
            .fs = fs, .id = o->id, .file = observed_file_of(o->file->id), .opened_at = true_now()};
    }
    return *link;
}

void observed_opener_end(struct observed_opener *opener)
{
    *find_opener(opener->fs, opener->id) = opener->next;
    write_place_set(&opener->last, (struct write_place){0});
    free(opener);
}
