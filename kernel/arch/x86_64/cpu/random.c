/* Entropy: the loader's or runner's seed and the processor's generator, mixed, feed one generator for the kernel. */
#include <base/mem.h>
#include <base/sha256.h>
#include <kernel/arch.h>
#include <kernel/boot.h>
#include <kernel/bundle.h>
#include <kernel/debug.h>
#include <seal/random.h>

#include "../cpu.h"
#include "features.h"
#include "random.h"

#define WORDS   8
#define RETRIES 10

static struct seal_random generator;
static bool ready;

/* A processor whose generator is broken returns the same or nothing over and over. */
static bool hardware_words(uint64_t words[WORDS])
{
    bool differ = false;
    for (uint32_t i = 0; i < WORDS; i++) {
        uint8_t ok = 0;
        for (uint32_t n = 0; !ok && n < RETRIES; n++)
            __asm__ volatile("rdrand %0; setc %1" : "=r"(words[i]), "=qm"(ok)::"cc");
        if (!ok)
            return false;
        differ = differ || words[i] != words[0];
    }
    return differ;
}

/* The time of a short, fixed walk through memory, which varies with the state of caches, pipelines and buses. */
static uint64_t timing_sample(void)
{
    static volatile uint8_t memory[8192];
    static uint32_t at;
    uint64_t start = rdtsc();
    for (uint32_t i = 0; i < 128; i++)
        memory[(at += 67) % sizeof memory]++;
    (void)cpuid(0, 0); /* waits for the stores */
    return rdtsc() - start;
}

/* The last resort. A sample is credited with 1/32 bit, and only if its first and second differences are not zero.
 * A TSC that advances in steps of 10 ns makes most of them zero. False: too few samples were credited, as under an
 * emulator that counts instructions. */
static bool add_timing_jitter(struct sha256 *mix)
{
    enum { SAMPLES_NEEDED = 256 * 32, SAMPLES_MAX = 128 * SAMPLES_NEEDED };
    uint64_t previous = 0, previous_change = 0;
    uint32_t credited = 0;
    for (uint32_t n = 0; n < SAMPLES_MAX && credited < SAMPLES_NEEDED; n++) {
        uint64_t sample = timing_sample(), change = sample - previous;
        sha256_add(mix, &sample, sizeof sample);
        credited += change != 0 && change != previous_change && change != -previous_change;
        previous = sample;
        previous_change = change;
    }
    if (credited == SAMPLES_NEEDED)
        klog_warning("random: no RDRAND and no firmware seed; seeded from CPU timing jitter");
    return credited == SAMPLES_NEEDED;
}

void random_early(void *to, size_t bytes)
{
    static const char purpose[] = "kernel address and stack canary";
    uint64_t words[WORDS] = {0}, tsc = rdtsc();
    uint8_t digest[SHA256_BYTES];
    struct sha256 mix;
    assert(bytes <= sizeof digest);
    if (features.rdrand)
        hardware_words(words);
    sha256_begin(&mix);
    sha256_add(&mix, purpose, sizeof purpose);
    sha256_add(&mix, boot_info_get()->seed, sizeof boot_info_get()->seed);
    sha256_add(&mix, words, sizeof words);
    sha256_add(&mix, &tsc, sizeof tsc);
    sha256_end(&mix, digest);
    memcpy(to, digest, bytes);
}

void random_init(void)
{
    struct boot_info *info = boot_info_edit();
    uint64_t words[WORDS] = {0}, tsc = rdtsc();
    uint8_t key[SHA256_BYTES];
    struct sha256 mix;
    bool hardware = features.rdrand && hardware_words(words);
    sha256_begin(&mix);
    sha256_add(&mix, info->seed, sizeof info->seed);
    sha256_add(&mix, words, sizeof words);
    sha256_add(&mix, info->uuid, sizeof info->uuid);
    sha256_add(&mix, &tsc, sizeof tsc);
    ready = info->has_seed || hardware || add_timing_jitter(&mix);
    sha256_end(&mix, key);
    seal_random_begin(&generator, key);
    memset(info->seed, 0, sizeof info->seed);
    memset(key, 0, sizeof key);
    if (!ready)
        klog_error("random: this machine has no source of entropy; there will be no links to other nodes");
}

/* What the processor gives is mixed in each time: a machine that was saved and goes on twice draws different secrets.
 */
static void stir(void)
{
    uint64_t words[WORDS];
    uint8_t key[SHA256_BYTES];
    struct sha256 mix;
    if (!features.rdrand || !hardware_words(words))
        return;
    seal_random_bytes(&generator, key, sizeof key);
    sha256_begin(&mix);
    sha256_add(&mix, key, sizeof key);
    sha256_add(&mix, words, sizeof words);
    sha256_end(&mix, key);
    seal_random_begin(&generator, key);
    memset(words, 0, sizeof words);
    memset(key, 0, sizeof key);
}

bool arch_random(void *to, size_t bytes)
{
    if (!ready || !bytes) /* a request for no bytes only asks whether there is a source */
        return ready;
    stir();
    seal_random_bytes(&generator, to, bytes);
    return true;
}
