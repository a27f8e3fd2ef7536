/* What lwIP wants of a system: a clock in milliseconds, random numbers, an end for broken assertions. */
#include <base/drbg.h>
#include <base/sha256.h>
#include <os/log.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <port/lwip.h>
#include <port/timer.h>

u32_t sys_now(void)
{
    return (u32_t)(timer_now_us() / 1000);
}

void port_assert_failed(const char *text, const char *file, int line)
{
    os_panic("lwIP: %s (%s:%d)", text, file, line);
}

static void random_bytes(void *to, size_t bytes)
{
    static struct drbg generator;
    static bool seeded;
    if (!seeded) {
        uint64_t seed[4] = {os_clock(CLOCK_ID_MONOTONIC_NS)}; /* all that a machine without entropy has */
        os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_RANDOM, (uint64_t)seed, sizeof seed, 0, 0);
        drbg_init(&generator, (const uint8_t *)seed);
        seeded = true;
    }
    drbg_bytes(&generator, to, bytes);
}

uint32_t port_random(void)
{
    uint32_t value;
    random_bytes(&value, sizeof value);
    return value;
}

static void hash_endpoint(struct sha256 *hash, const ip_addr_t *address, uint16_t port)
{
    sha256_add(hash, &address->u_addr, IP_IS_V6(address) ? 16 : 4);
    sha256_add(hash, &port, sizeof port);
}

/* RFC 6528: a 4-microsecond clock plus a keyed hash of the connection's addresses. */
uint32_t port_initial_sequence(const ip_addr_t *local, uint16_t local_port, const ip_addr_t *remote,
                               uint16_t remote_port)
{
    static uint64_t secret[2];
    uint32_t digest[SHA256_BYTES / 4];
    struct sha256 hash;
    if (!secret[0])
        random_bytes(secret, sizeof secret);
    sha256_begin(&hash);
    sha256_add(&hash, secret, sizeof secret);
    hash_endpoint(&hash, local, local_port);
    hash_endpoint(&hash, remote, remote_port);
    sha256_end(&hash, (uint8_t *)digest);
    return digest[0] + (uint32_t)(os_clock(CLOCK_ID_MONOTONIC_NS) / 4000);
}

err_t port_error(lwip_err_t err)
{
    switch (err) {
    case ERR_OK:
        return E_OK;
    case ERR_MEM:
    case ERR_BUF:
        return E_FULL;
    case ERR_TIMEOUT:
        return E_TIMED_OUT;
    case ERR_RTE:
    case ERR_IF:
        return E_UNREACHABLE;
    case ERR_USE:
        return E_ADDR_IN_USE;
    case ERR_ISCONN:
    case ERR_ALREADY:
        return E_BUSY;
    case ERR_CONN:
        return E_NOT_CONNECTED;
    case ERR_ABRT:
    case ERR_RST:
        return E_CONN_RESET;
    case ERR_CLSD:
        return E_PIPE;
    default:
        return E_INVALID;
    }
}
