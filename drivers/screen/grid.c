/* The terminal's parser (ECMA-48). */
#include "grid.h"

#include <base/format.h>
#include <string.h>

enum { ESCAPE = 033, TAB_COLUMNS = 8, PARAMETER_MAX = 9999 };

static int within(int value, int count)
{
    if (value < 0)
        return 0;
    return value < count ? value : count - 1;
}

static void move_to(struct grid *g, int row, int column)
{
    g->row = within(row, GRID_ROWS);
    g->column = within(column, GRID_COLUMNS);
    g->wrap_pending = false;
}

static void line_feed(struct grid *g, int column)
{
    if (g->row == GRID_ROWS - 1) {
        memmove(g->cells, g->cells + 1, sizeof g->cells - GRID_COLUMNS);
        memset(g->cells[g->row], 0, GRID_COLUMNS);
    }
    move_to(g, g->row + 1, column);
}

static void print(struct grid *g, uint8_t character)
{
    if (g->wrap_pending)
        line_feed(g, 0);
    g->cells[g->row][g->column] = character | (g->inverse ? CELL_INVERSE : 0);
    g->wrap_pending = g->column == GRID_COLUMNS - 1;
    if (!g->wrap_pending)
        g->column++;
}

/* Mode 0: from the cursor on. 1: up to the cursor. 2: all. */
static void erase(uint8_t *cells, int count, int cursor, int mode)
{
    int from = mode == 0 ? cursor : 0, to = mode == 1 ? cursor + 1 : count;
    memset(cells + from, 0, (size_t)(to - from));
}

static void set_rendition(struct grid *g)
{
    enum { NORMAL = 0, INVERSE = 7, NOT_INVERSE = 27, INK = 38, PAPER = 48 }; /* the last two take arguments */
    for (const int *p = g->parameters; p <= g->parameters + g->last_parameter && *p != INK && *p != PAPER; p++)
        if (*p == NORMAL || *p == INVERSE || *p == NOT_INVERSE)
            g->inverse = *p == INVERSE;
}

static void report_cursor(struct grid *g)
{
    char text[16];
    int length = base_format(text, sizeof text, "\033[%d;%dR", g->row + 1, g->column + 1);
    byte_queue_put(&g->input, (const uint8_t *)text, (uint32_t)length);
}

static void run_control(struct grid *g, uint8_t final)
{
    int first = g->parameters[0], steps = first ? first : 1;
    if (final == 'A' || final == 'B')
        move_to(g, g->row + (final == 'A' ? -steps : steps), g->column);
    else if (final == 'C' || final == 'D')
        move_to(g, g->row, g->column + (final == 'D' ? -steps : steps));
    else if (final == 'G')
        move_to(g, g->row, first - 1);
    else if (final == 'H' || final == 'f')
        move_to(g, first - 1, g->parameters[1] - 1);
    else if (final == 'J')
        erase((uint8_t *)g->cells, sizeof g->cells, g->row * GRID_COLUMNS + g->column, first);
    else if (final == 'K')
        erase(g->cells[g->row], GRID_COLUMNS, g->column, first);
    else if (final == 'm')
        set_rendition(g);
    else if (final == 'n' && first == 6)
        report_cursor(g);
}

static void control_byte(struct grid *g, uint8_t byte)
{
    int *parameter = &g->parameters[g->last_parameter];
    if (byte >= '0' && byte <= '9') {
        *parameter = within(*parameter * 10 + byte - '0', PARAMETER_MAX);
    } else if (byte == ';') {
        g->last_parameter = within(g->last_parameter + 1, GRID_PARAMETERS);
    } else if (byte >= '@') {
        g->state = GRID_TEXT;
        run_control(g, byte);
    }
}

static void text_byte(struct grid *g, uint8_t byte)
{
    if (byte == '\n')
        line_feed(g, g->column);
    else if (byte == '\r')
        move_to(g, g->row, 0);
    else if (byte == '\b')
        move_to(g, g->row, g->column - 1);
    else if (byte == '\t')
        move_to(g, g->row, (g->column / TAB_COLUMNS + 1) * TAB_COLUMNS);
    else if (byte >= ' ' && byte <= '~')
        print(g, byte);
    else if (byte >= 0xc0) /* the first byte of a UTF-8 character */
        print(g, '?');
}

void grid_write(struct grid *g, uint8_t byte)
{
    if (byte == ESCAPE) {
        g->state = GRID_ESCAPE;
        g->last_parameter = 0;
        memset(g->parameters, 0, sizeof g->parameters);
    } else if (g->state == GRID_STRING) {
        g->state = byte < ' ' ? GRID_TEXT : GRID_STRING;
    } else if (g->state == GRID_TEXT || byte < ' ') {
        text_byte(g, byte);
    } else if (g->state == GRID_CONTROL) {
        control_byte(g, byte);
    } else if (byte == '[') {
        g->state = GRID_CONTROL;
    } else if (byte == ']') {
        g->state = GRID_STRING;
    } else if (byte >= '0') {
        g->state = GRID_TEXT;
    }
}
