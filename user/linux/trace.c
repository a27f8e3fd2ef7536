/* The output of `trace`: a line for each system call and signal, on the descriptor that the process inherited for it.
 */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "linux.h"

#define LINE_BYTES   1024
#define STRING_BYTES 100

bool tracing;

struct line {
    size_t length;
    char text[LINE_BYTES];
};

static void add_list(struct line *line, const char *format, va_list arguments)
{
    const size_t room = sizeof line->text - 1 - line->length; /* the last byte is for the newline */
    const size_t wanted = (size_t)vsnprintf(line->text + line->length, room, format, arguments);
    line->length += wanted < room ? wanted : room - 1;
}

static __attribute__((format(printf, 2, 3))) void add(struct line *line, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    add_list(line, format, arguments);
    va_end(arguments);
}

static void emit(struct line *line)
{
    line->text[line->length++] = '\n';
    (void)write(shoal_inherited_user()->trace_fd, line->text, line->length);
}

void trace_begin(void)
{
    tracing = shoal_inherited_user()->trace_fd >= 0;
}

bool trace_owns(int fd)
{
    return tracing && fd == shoal_inherited_user()->trace_fd;
}

static void add_string(struct line *line, const char *text)
{
    size_t shown = 0;
    add(line, "\"");
    for (; text[shown] && shown < STRING_BYTES; shown++) {
        const unsigned char c = (unsigned char)text[shown];
        if (c < ' ' || c == 0x7f)
            add(line, "\\x%02x", c);
        else
            add(line, "%s%c", c == '"' || c == '\\' ? "\\" : "", c);
    }
    add(line, "\"%s", text[shown] ? "..." : "");
}

/* `declaration` is the parameter's C text: strings are shown as text, pointers and flags in hexadecimal. */
static void add_argument(struct line *line, const char *declaration, size_t length, uint64_t value)
{
    const char *end = declaration + length, *name = end;
    while (name[-1] != ' ' && name[-1] != '*')
        name--;
    const bool is_long =
        !strncmp(declaration, "long", 4) || !strncmp(declaration, "size_t", 6) || !strncmp(declaration, "off_t", 5);
    add(line, "%.*s=", (int)(end - name), name);
    if (!strncmp(declaration, "const char *", 12) && is_guest_string((const char *)value))
        add_string(line, (const char *)value);
    else if (name[-1] == '*' || !strncmp(declaration, "uint64_t", 8))
        add(line, "%#lx", value);
    else if (!strncmp(name, "mode", 4))
        add(line, "%#o", (unsigned)value);
    else if (!strncmp(name, "flags", 5) || !strncmp(declaration, "unsigned", 8))
        add(line, "%#x", (unsigned)value);
    else
        add(line, "%ld", is_long ? (long)value : (int)value);
}

void trace_call(const char *name, const struct call *call, const struct thread_registers *r, const long *value)
{
    const uint64_t arguments[] = {r->rdi, r->rsi, r->rdx, r->r10, r->r8, r->r9};
    const char *next = call && strcmp(call->parameters, "void") != 0 ? call->parameters : "";
    struct line line = {0};
    add(&line, "[%d] %s(", task.id, name);
    for (size_t i = 0; *next && i < COUNT_OF(arguments); i++) {
        const size_t length = strcspn(next, ",");
        add(&line, "%s", i ? ", " : "");
        add_argument(&line, next, length, arguments[i]);
        char option[OPTION_NAME_BYTES];
        if (!strncmp(next, "int option", 10) && option_name(name, (int)arguments[1], (int)arguments[i], option))
            add(&line, " (%s)", option);
        next += length + strspn(next + length, ", ");
    }
    if (!value)
        add(&line, ")");
    else if (*value < 0 && *value > -4096)
        add(&line, ") = %s", errno_name(*value == -EINTR_ALWAYS ? EINTR : (int)-*value));
    else if (*value > INT32_MAX)
        add(&line, ") = %#lx", *value);
    else
        add(&line, ") = %ld", *value);
    emit(&line);
}

void trace_note(const char *format, ...)
{
    struct line line = {0};
    va_list arguments;
    va_start(arguments, format);
    add(&line, "[%d] ", task.id);
    add_list(&line, format, arguments);
    va_end(arguments);
    emit(&line);
}
