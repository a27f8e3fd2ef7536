/* Asks the enrolment server for this machine's settings and, once the operator approves, for the cluster key. */
#include "loader.h"

#include <base/config.h>
#include <base/format.h>
#include <base/mem.h>
#include <base/saved_text.h>

#include "enrol_wire.h"

#define POLL_MS      1000
#define SILENT_POLLS 10
#define CPUID_RDRAND (1u << 30)
#define RDRAND_TRIES 100

static_assert(sizeof "http://255.255.255.255:65535/enrol/" + 2 * sizeof(struct enrol_inventory) <= URL_MAX,
              "the longest message fits a URL");

static bool rdrand(UINT64 words[4])
{
    UINT32 a = 1, b, c = 0, d, count = 0;
    __asm__("cpuid" : "+a"(a), "=b"(b), "+c"(c), "=d"(d));
    for (UINT32 i = 0; c & CPUID_RDRAND && i < RDRAND_TRIES && count < 4; i++) {
        UINT8 valid;
        __asm__ volatile("rdrand %0; setc %1" : "=r"(words[count]), "=qm"(valid) : : "cc");
        count += valid;
    }
    return count == 4 && words[0] != words[1]; /* some processors report success with a constant */
}

static bool draw_secret(const struct boot_info *info, UINT8 secret[32])
{
    UINT64 words[4] = {0};
    bool random = rdrand(words) || info->has_seed;
    seal_hkdf(words, sizeof words, info->seed, sizeof info->seed, "enrol", 5, secret, 32);
    seal_wipe(words, sizeof words);
    return random;
}

/* The reply's length; 0 if none came. The request is a UDP datagram, or part of a URL where HTTP is all there is. */
static UINTN exchange(struct source *source, const char *server, const void *request, UINTN request_bytes,
                      struct enrol_reply *reply)
{
    char url[URL_MAX];
    struct blob body;
    if (!source->ipxe && !source->http)
        return pxe_exchange(source, server, request, request_bytes, reply, sizeof *reply);
    UINTN used = (UINTN)base_format(url, sizeof url, "http://%s/enrol/", server);
    for (UINTN i = 0; i < request_bytes; i++)
        used += (UINTN)base_format(url + used, sizeof url - used, "%02x", ((const UINT8 *)request)[i]);
    if (EFI_ERROR(source->ipxe ? ipxe_get(source, url, &body) : http_get(source, url, &body)))
        return 0;
    UINTN bytes = body.bytes <= sizeof *reply ? body.bytes : 0;
    CopyMem(reply, body.base, bytes);
    pages_free(body.base, body.bytes + 1);
    return bytes;
}

/* If the inventory is lost, the server asks again. */
static void send_inventory(struct source *source, const char *server, const struct enrol_request *request)
{
    struct enrol_inventory inventory = {.magic = {'S', 'H', 'I', '1'}};
    struct enrol_reply ignored;
    say("Shoal: listing the NICs and disks for the PXE server");
    if (!inventory_take(source, &inventory))
        return;
    seal_sha256(request, sizeof *request, "", 0, inventory.request_sha256);
    UINTN bytes = offsetof(struct enrol_inventory, devices) + inventory.count * sizeof inventory.devices[0];
    exchange(source, server, &inventory, bytes, &ignored);
}

/* The server is told too, because the kernel soon clears the screen. */
static void report_no_entropy(struct source *source, const char *server)
{
    struct enrol_no_entropy notice = {.magic = {'S', 'H', 'N', '1'}};
    struct enrol_reply ignored;
    say("Shoal: enrolment needs RDRAND or the firmware's random generator");
    say("  a virtual machine: choose the CPU type `host`, or add a VirtIO RNG device");
    say("  any other machine: use a key stick or `key enter`");
    if (source->mac)
        CopyMem(notice.mac, (void *)source->mac, sizeof notice.mac);
    exchange(source, server, &notice, sizeof notice, &ignored);
}

static void show_code(const struct enrol_request *request)
{
    UINT8 h[32];
    char line[120];
    seal_sha256(request, sizeof *request, "", 0, h);
    base_format(
        line, sizeof line,
        "Shoal: waiting for approval at the PXE server; this machine's code is %02x%02x-%02x%02x-%02x%02x-%02x%02x",
        h[0], h[1], h[2], h[3], h[4], h[5], h[6], h[7]);
    say(line);
    say("Shoal: press S to skip enrolment");
}

/* Sleeps until the next poll. */
static bool operator_skips(void)
{
    UINTN index;
    EFI_INPUT_KEY key;
    EFI_EVENT timer = timer_start(POLL_MS);
    if (EFI_ERROR(BS->WaitForEvent(1, &timer, &index)))
        BS->Stall(POLL_MS * 1000ull);
    BS->CloseEvent(timer);
    while (ST->ConIn->ReadKeyStroke(ST->ConIn, &key) == EFI_SUCCESS)
        if (key.UnicodeChar == 's' || key.UnicodeChar == 'S')
            return true;
    return false;
}

/* False: boot without a verdict. A machine that has a key does not depend on the server's answer. */
static bool await_verdict(struct source *source, const char *server, const struct enrolment *e,
                          struct enrol_reply *reply)
{
    bool shown = false;
    UINTN silent = 0;
    do {
        bool answered = enrol_open(e, reply, exchange(source, server, &e->request, sizeof e->request, reply));
        if (answered && reply->verdict != ENROL_WAIT)
            return true;
        if (answered && CompareMem(reply->settings, ENROL_SEND_INVENTORY, sizeof ENROL_SEND_INVENTORY) == 0)
            send_inventory(source, server, &e->request);
        if (answered && !shown)
            show_code(&e->request);
        shown = shown || answered;
        silent = answered ? 0 : silent + 1;
        if (silent == SILENT_POLLS)
            Print(L"Shoal: no valid answer from the enrolment server %a; check its firewall (S skips)\n", server);
    } while (!(e->request.has_key && silent == SILENT_POLLS) && !operator_skips());
    return false;
}

static void apply(struct enrol_reply *reply, struct blob *config, struct boot_info *info)
{
    if (reply->verdict == ENROL_REJECTED) {
        stop_restarts_unattended(false);
        stop("the operator rejected this machine", "the PXE server", "restart the machine to ask again");
    }
    if (reply->verdict == ENROL_BOOT_WITH_KEY)
        keep_enrolled_key(reply->cluster_key, info);
    UINTN length = strlen(reply->settings);
    CopyMem(settings_extend(config, length), reply->settings, length);
}

void enrol(struct source *source, struct blob *config, struct boot_info *info)
{
    struct enrolment e = {0};
    struct enrol_reply reply;
    const struct config *settings = settings_parse(config);
    const char *server = config_value(settings, "enrol"), *server_key = config_value(settings, "enrol_key");
    if (source->root || !server || !server_key ||
        !saved_hex(server_key, strlen(server_key), e.server_key, sizeof e.server_key))
        return;
    if (!draw_secret(info, e.secret)) {
        report_no_entropy(source, server);
        return;
    }
    if (source->mac)
        CopyMem(e.request.mac, (void *)source->mac, sizeof e.request.mac);
    CopyMem(e.request.uuid, info->uuid, sizeof e.request.uuid);
    enrol_prepare(&e, info->has_key ? info->key : NULL);
    if (await_verdict(source, server, &e, &reply))
        apply(&reply, config, info);
    seal_wipe(&e, sizeof e);
    seal_wipe(&reply, sizeof reply);
}
