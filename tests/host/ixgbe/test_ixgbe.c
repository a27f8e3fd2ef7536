/* The ixgbe driver and the shared Intel rings against the register model. This file stands in for the driver library.
 */
#include "model.h"

#include <driver/netdev.h>
#include <sys/wait.h>
#include <test/check.h>
#include <unistd.h>

enum { RESTARTED = 42, ID_82599_SFP = 0x10fb, ID_X540 = 0x1528, ID_X550 = 0x1563, ID_X552 = 0x15ac, ID_X553 = 0x15c8 };

static struct driver self;
static struct netdev_hardware *nic;
static uint8_t wire[9018];
static uint32_t frames_received, leading_bytes;
static bool hang_expected;

static uint32_t length_of(uint32_t number)
{
    return 14 + number * 37 % 1501;
}

err_t driver_dma(struct driver *driver, uint64_t bytes, struct os_memory *memory_out, uint64_t *bus_out)
{
    static _Alignas(4096) uint8_t memory[6 << 20];
    static uint64_t used;
    CHECK(used + bytes <= sizeof memory);
    memory_out->at = memory + used;
    *bus_out = (uint64_t)(memory + used);
    used += (bytes + 4095) / 4096 * 4096;
    return E_OK;
}

err_t driver_irq(struct driver *driver, uint32_t n)
{
    return n == 0 ? E_OK : E_RANGE;
}

void driver_timer(struct driver *driver, uint32_t ms) {}

void driver_restart(const struct driver *driver, const char *reason)
{
    exit(hang_expected ? RESTARTED : 1);
}

err_t netdev_run(struct driver *driver, struct netdev_hardware *hardware)
{
    nic = hardware;
    return E_OK;
}

void netdev_carrier(bool up)
{
    nic->link_up = up;
}

bool netdev_can_receive(void)
{
    return true;
}

void netdev_received_part(const void *part, uint32_t bytes)
{
    leading_bytes += bytes;
}

void netdev_received_bad(void)
{
    CHECK(false);
}

bool netdev_received(const void *frame, uint32_t bytes)
{
    if (leading_bytes) {
        CHECK_EQUAL(leading_bytes + bytes, sizeof wire);
        leading_bytes = 0;
        return true;
    }
    CHECK_EQUAL(bytes, length_of(frames_received));
    CHECK_EQUAL(((const uint8_t *)frame)[bytes - 1], frames_received++ % 256);
    return true;
}

static void deliver_interrupt(void)
{
    CHECK(model_take_interrupt());
    nic->interrupt(nic->context, DRIVER_IRQ_BIT(0) | self.acknowledge());
}

static void check_receiving(void)
{
    for (uint32_t number = 0; number < 5000;) {
        while (model_receive(memset(wire, (int)number, sizeof wire), length_of(number), true))
            number++;
        CHECK_EQUAL(number - frames_received, 2047); /* 2.5 ms at 10 Gbit/s */
        deliver_interrupt();
        CHECK_EQUAL(frames_received, number);
    }
}

static uint32_t fill_transmit_ring(uint32_t number)
{
    for (void *room = nic->send_room(nic->context); room; room = nic->send_room(nic->context)) {
        memset(room, (int)number, length_of(number));
        nic->send(nic->context, length_of(number));
        number++;
    }
    nic->send_end(nic->context);
    return number;
}

static void check_sending(void)
{
    for (uint32_t number = 0; number < 1000;) {
        for (uint32_t end = fill_transmit_ring(number); number < end; number++) {
            uint32_t bytes = length_of(number);
            CHECK_EQUAL(model_transmit(wire), bytes < 60 ? 60 : bytes);
            CHECK(wire[bytes - 1] == number % 256 && (bytes >= 60 || wire[59] == 0));
        }
        deliver_interrupt();
        nic->interrupt(nic->context, DRIVER_TIMER_BIT);
    }
}

static void check_jumbo_frames(void)
{
    CHECK(model_frame_limit() == 1518 && nic->configure(nic->context, 9000, 0) == E_OK);
    CHECK_EQUAL(model_frame_limit(), sizeof wire + 4);
    for (uint32_t part = 0; part < 5; part++)
        CHECK(model_receive(wire, part < 4 ? 2048 : sizeof wire % 2048, part == 4));
    deliver_interrupt();
    CHECK_EQUAL(leading_bytes, 0);
    for (int n = 0; n < 2; n++) {
        memset(nic->send_room(nic->context), n, sizeof wire);
        nic->send(nic->context, sizeof wire);
    }
    nic->send_end(nic->context);
    for (int n = 0; n < 2; n++)
        CHECK(model_transmit(wire) == sizeof wire && wire[0] == n && wire[sizeof wire - 1] == n);
    deliver_interrupt();
    nic->interrupt(nic->context, DRIVER_TIMER_BIT);
}

static void run_until_the_transmitter_hangs(uint16_t id, bool msix)
{
    self.info.device = id;
    model_power_on(msix, false);
    if (id == ID_X553)
        model_be_x553();
    CHECK_EQUAL(driver_main(&self), E_OK);
    CHECK(nic->mac == MODEL_MAC && !nic->link_up && model_sfp_link_on() == (id == ID_82599_SFP));
    model_set_link(true);
    deliver_interrupt();
    CHECK(nic->link_up);
    check_receiving();
    CHECK(!model_accepts_all() && nic->accept_all(nic->context) == E_OK && model_accepts_all());
    CHECK_EQUAL(nic->speed_mbps(nic->context), 10000);
    check_jumbo_frames();
    check_sending();
    fill_transmit_ring(0);
    hang_expected = true;
    nic->interrupt(nic->context, DRIVER_TIMER_BIT);
}

/* A driver runs once per process. */
static void test_each_family(void)
{
    static const uint16_t ids[] = {ID_82599_SFP, ID_X540, ID_X550, ID_X552, ID_X553};
    for (uint32_t n = 0; n < 2 * sizeof ids / sizeof *ids; n++) {
        int status;
        if (fork() == 0) {
            run_until_the_transmitter_hangs(ids[n / 2], n % 2);
            exit(1);
        }
        CHECK(wait(&status) > 0 && WEXITSTATUS(status) == RESTARTED);
    }
}

static void test_a_reset_that_never_ends(void)
{
    model_power_on(true, true);
    CHECK_EQUAL(driver_main(&self), E_TIMED_OUT);
}

int main(void)
{
    RUN(test_each_family);
    RUN(test_a_reset_that_never_ends);
    return 0;
}
