/* Writes a node's report, and so decides which stacks count as equal. */
#include <ctype.h>
#include <stacks/report.h>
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
