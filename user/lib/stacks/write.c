/* Writes a node's report, and so decides which stacks count as equal. */
#include <ctype.h>
#include <search.h>
#include <stacks/report.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* The library's name counts too, because a program may call its own functions mpi_something. */
static bool is_mpi_call(const struct stack_frame *f)
{
    if (!f->function)
        return false;
    const bool is_in_library = f->object && strncmp(f->object, "libmpi", strlen("libmpi")) == 0;
    const char *name = f->function + (tolower((unsigned char)f->function[0]) == 'p');
    return (is_in_library ? strncasecmp : strncmp)(name, "MPI_", 4) == 0;
}

void stack_trim(struct stack *s)
{
    for (size_t i = s->count; i-- > 0;) {
        if (s->frames[i].function && strcmp(s->frames[i].function, "main") == 0) {
            s->count = i + 1;
            break;
        }
    }
    for (size_t i = s->count; i-- > 0;) {
        if (is_mpi_call(&s->frames[i])) {
            s->frames += i;
            s->count -= i;
            break;
        }
    }
}

static void write_field(FILE *to, const char *text)
{
    fputc('\t', to);
    for (; text && *text; text++)
        fputc(iscntrl((unsigned char)*text) ? '?' : *text, to);
}

/* Without a line, the address tells two calls in one function apart. The innermost address changes all the time. */
static void write_frame(FILE *to, const struct stack_frame *f, bool is_innermost)
{
    char line[16] = "", address[24] = "";
    if (f->file)
        snprintf(line, sizeof line, "%u", f->line);
    else if (!f->function || (!is_innermost && f->address))
        snprintf(address, sizeof address, "0x%llx", (unsigned long long)f->address);
    write_field(to, f->function);
    write_field(to, f->file);
    write_field(to, line);
    write_field(to, f->object);
    write_field(to, address);
}

void stack_write(FILE *to, const struct stack *s)
{
    fprintf(to, "thread\t%u\t%u\t%u\t%u", s->place.task, s->place.pid, s->place.thread, s->place.rank);
    write_field(to, s->scope);
    write_field(to, s->program);
    write_field(to, s->is_main ? "main" : "other");
    for (size_t i = 0; i < s->count; i++)
        write_frame(to, &s->frames[i], i == 0);
    fputc('\n', to);
}

void stack_write_error(FILE *to, const char *text)
{
    fputs("error", to);
    write_field(to, text);
    fputc('\n', to);
}

/* ---- profiles ---- */

struct tallied_stack {
    struct tallied_stack *next;
    char *key; /* the line from the tab before SCOPE on */
    uint64_t count;
};

static int by_key(const void *a, const void *b)
{
    return strcmp(((const struct tallied_stack *)a)->key, ((const struct tallied_stack *)b)->key);
}

/* Neighbouring frames without a name in one object count as one. Returns NULL if memory runs out. */
static char *key_of(const struct stack *s)
{
    char *key = NULL;
    size_t bytes;
    FILE *to = open_memstream(&key, &bytes);
    if (!to)
        return NULL;
    write_field(to, NULL);
    write_field(to, s->program);
    write_field(to, NULL);
    for (const struct stack_frame *f = s->frames; f < s->frames + s->count; f++) {
        const char *const fields[] = {f->function, NULL, NULL, f->object, NULL};
        if (f > s->frames && !f->function && !f[-1].function &&
            strcmp(f->object ? f->object : "", f[-1].object ? f[-1].object : "") == 0)
            continue;
        for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
            write_field(to, fields[i]);
    }
    const bool has_failed = ferror(to);
    if (fclose(to) == 0 && !has_failed)
        return key;
    free(key);
    return NULL;
}

bool stack_tally_add(struct stack_tally *tally, const struct stack *s)
{
    struct tallied_stack *fresh = malloc(sizeof *fresh), **found = NULL;
    char *key = key_of(s);
    if (fresh && key) {
        *fresh = (struct tallied_stack){.next = tally->first, .key = key};
        found = tsearch(fresh, &tally->index, by_key);
    }
    if (found)
        (*found)->count++;
    if (found && *found == fresh) {
        tally->first = fresh;
    } else {
        free(fresh);
        free(key);
    }
    return found != NULL;
}

void stack_tally_write(FILE *to, const struct stack_tally *tally, uint64_t us_per_sample)
{
    for (const struct tallied_stack *t = tally->first; t; t = t->next)
        fprintf(to, "samples\t%llu\t%llu%s\n", (unsigned long long)t->count,
                (unsigned long long)(t->count * us_per_sample), t->key);
}
