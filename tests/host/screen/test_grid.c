/* The screen's terminal emulation. */
#include "grid.h"

#include <test/check.h>
#include <test/random.h>

static struct grid g;

static void show(const char *text)
{
    while (*text)
        grid_write(&g, (uint8_t)*text++);
}

static void test_line_editing(void)
{
    show("\033]0;title\a$ wrong\r\033[2C\033[0K\033[1;32mls\033[m \303\244\033[?25h");
    CHECK_STRING((char *)g.cells[0], "$ ls ?");
    show("\033[7mx\033[0m");
    CHECK_EQUAL(g.cells[0][6], 'x' | CELL_INVERSE);
}

static void test_the_last_cell_scrolls_only_with_the_next_character(void)
{
    show("\033[2J\033[999;999Ha\033[6n");
    CHECK_STRING((char *)g.input.bytes, "\033[24;80R");
    CHECK(g.cells[0][0] == 0 && g.cells[23][79] == 'a');
    show("b");
    CHECK(g.cells[22][79] == 'a' && g.cells[23][0] == 'b' && g.cells[23][79] == 0);
}

static void test_noise_stays_on_the_screen(void)
{
    static const char bytes[] = "\033\033[[;;019ABCDGHJKmn\n\t\b\377";
    struct random r = {1};
    for (int i = 0; i < 200000; i++) {
        grid_write(&g, (uint8_t)bytes[random_below(&r, sizeof bytes)]);
        CHECK(g.row >= 0 && g.row < GRID_ROWS && g.column >= 0 && g.column < GRID_COLUMNS);
    }
}

int main(void)
{
    RUN(test_line_editing);
    RUN(test_the_last_cell_scrolls_only_with_the_next_character);
    RUN(test_noise_stays_on_the_screen);
    return 0;
}
