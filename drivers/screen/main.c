/* The framebuffer as a serial line: what is written is drawn, and what the keyboard drivers type is read. */
#include "grid.h"

#include <base/font.h>
#include <driver/serial.h>
#include <idl/input.h>
#include <os/syscall.h>
#include <string.h>

enum {
    CELL_WIDTH = FONT_WIDTH + 1,
    CELL_HEIGHT = FONT_HEIGHT + 1,
    INK = 0xd0d0d0,
    PAPER = 0,
    FRAME_MS = 20,
    BIT_INPUT = 1
};

static struct driver *self;
static struct os_memory pixels;
static size_t scale_x, scale_y;
static struct grid grid;
static uint8_t shown[GRID_ROWS][GRID_COLUMNS];
static bool frame_due;

static void draw_cell(size_t row, size_t column, uint8_t cell)
{
    uint32_t character = cell & ~CELL_INVERSE;
    const uint8_t *glyph = font_rows[character ? character - FONT_FIRST : 0];
    for (size_t y = 0; y < CELL_HEIGHT * scale_y; y++) {
        uint8_t *line = (uint8_t *)pixels.at + (row * CELL_HEIGHT * scale_y + y) * self->info.stride_bytes;
        volatile uint32_t *to = (uint32_t *)line + column * CELL_WIDTH * scale_x;
        uint32_t bits = (y / scale_y < FONT_HEIGHT ? glyph[y / scale_y] << 1 : 0) ^ (cell & CELL_INVERSE ? 0xff : 0);
        for (uint32_t bit = 1 << FONT_WIDTH; bit; bit >>= 1)
            for (size_t x = 0; x < scale_x; x++)
                *to++ = bits & bit ? INK : PAPER;
    }
}

/* A BMC's video memory is slow, so only changed cells are drawn, and at most once per FRAME_MS. */
static void draw_frame(void)
{
    frame_due = false;
    for (int row = 0; row < GRID_ROWS; row++) {
        for (int column = 0; column < GRID_COLUMNS; column++) {
            uint8_t cell = grid.cells[row][column] ^ (row == grid.row && column == grid.column ? CELL_INVERSE : 0);
            if (cell != shown[row][column])
                draw_cell((size_t)row, (size_t)column, cell);
            shown[row][column] = cell;
        }
    }
}

static void kick(void *context, struct serial_queues *queues)
{
    uint8_t byte;
    if (byte_queue_used(&queues->tx) > 0 && !frame_due) {
        frame_due = true;
        driver_timer(self, FRAME_MS);
    }
    while (byte_queue_take(&queues->tx, &byte, 1))
        grid_write(&grid, byte);
    if (byte_queue_used(&grid.input) > 0)
        os_signal(self->notification, BIT_INPUT);
}

static void interrupt(void *context, struct serial_queues *queues, uint64_t bits)
{
    uint8_t byte;
    while (byte_queue_take(&grid.input, &byte, 1))
        byte_queue_put(&queues->rx, &byte, 1);
    if (bits & DRIVER_TIMER_BIT)
        draw_frame();
}

static err_t handle_type(struct request *r, const struct input_type_in *in, struct input_type_out *out)
{
    byte_queue_put(&grid.input, in->data, in->data_length);
    return os_signal(self->notification, BIT_INPUT);
}

const char driver_name[] = "screen";

err_t driver_main(struct driver *driver)
{
    static const struct serial_hardware hardware = {NULL, interrupt, kick, NULL};
    static const struct input_server handlers = {.type = handle_type};
    static const struct service input = INPUT_SERVED_BY(&handlers);
    self = driver;
    scale_x = driver->info.width / (GRID_COLUMNS * CELL_WIDTH);
    scale_y = driver->info.height / (GRID_ROWS * CELL_HEIGHT);
    if (scale_x == 0 || scale_y == 0 || driver->info.stride_bytes / 4 < driver->info.width)
        driver_unused(LOG_SEVERITY_WARNING, "the screen needs 480x240 pixels of 32 bits");
    err_t err = driver_bar(driver, 0, &pixels);
    if (err != E_OK)
        return err;
    memset(pixels.at, PAPER, (size_t)driver->info.stride_bytes * driver->info.height);
    driver->second_service = &input;
    return serial_run(driver, &hardware);
}
