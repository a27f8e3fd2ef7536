/* Runs lwIP's SNTP client and keeps its last answer. The servers are those of `ntp` in shoal.conf, or else of DHCP.
 * The client's own clock is the monotonic one plus the last offset, so a step of the real time spoils no exchange.
 *
 * lwIP goes on to the next server after 3 s of silence, without end. ntp_send holds back the requests that RFC 4330
 * forbids, which lwIP takes for more silence.
 *
 * A leap warning is for the end of the month (RFC 5905 7.3). The last answer is corrected by a second from then on. */
#include "../server.h"

#include <base/time_units.h>
#include <idl/net.h>
#include <lwip/apps/sntp.h>
#include <os/log.h>
#include <os/setting.h>
#include <os/syscall.h>
#include <string.h>

#define DAY_NS       (86400 * NS_PER_S)
#define SECONDS_1970 2208988800u      /* in NTP's count, which wraps in 2036; this covers 1970 to 2106 */
#define FAR_NS       (NS_PER_S << 29) /* lwIP subtracts the round trip only from a clock within 34 years */

enum { PAUSE_MIN_S = 15, PAUSE_SILENT_S = 60, PAUSE_RATE_MAX_S = 900, PAUSE_DENIED_S = 86400 };
enum { ROOT_DELAY_AT = 4, ROOT_DISPERSION_AT = 8, KISS_CODE_AT = 12, ORIGIN_AT = 24, TRANSMITTED_AT = 40 };
enum leap { LEAP_NONE, LEAP_INSERT, LEAP_DELETE, LEAP_UNSYNCHRONIZED };

static struct time_server {
    ip_addr_t address;
    uint64_t next_ns;
    uint32_t pause_s, least_pause_s;
    uint8_t stamp[8];                              /* of the last request */
} servers[4 * SNTP_MAX_SERVERS], *asked = servers; /* a name can have several addresses */

static uint32_t answered_by;
static uint64_t offset_ns, answered_ns; /* monotonic; 0: never */

static enum leap received_leap;             /* of the answer that lwIP is checking */
static enum leap coming_leap;               /* of the last answer that it accepted */
static uint64_t month_end_ns, last_leap_ns; /* midnights in UTC: after that answer, and of the last leap second */

unsigned ntp_now(unsigned *fraction_out)
{
    const uint64_t ns = os_clock(CLOCK_ID_MONOTONIC_NS) + offset_ns;
    *fraction_out = (unsigned)((ns % NS_PER_S << 32) / NS_PER_S);
    return (unsigned)(ns / NS_PER_S) + SECONDS_1970;
}

static struct time_server *server_at(const ip_addr_t *address)
{
    struct time_server *oldest = servers;
    for (struct time_server *s = servers; s < servers + LWIP_ARRAYSIZE(servers); s++) {
        if (ip_addr_eq(&s->address, address))
            return s;
        if (s->next_ns < oldest->next_ns)
            oldest = s;
    }
    *oldest = (struct time_server){.address = *address, .least_pause_s = PAUSE_MIN_S};
    return oldest;
}

static void pause_asking(uint32_t seconds)
{
    asked->pause_s = LWIP_MAX(seconds, asked->least_pause_s);
    asked->next_ns = os_clock(CLOCK_ID_MONOTONIC_NS) + asked->pause_s * NS_PER_S;
}

typeof(udp_sendto) ntp_send; /* net/rules.mk redirects the client's calls */

lwip_err_t ntp_send(struct udp_pcb *pcb, struct pbuf *request, const ip_addr_t *address, uint16_t port)
{
    asked = server_at(address);
    if (os_clock(CLOCK_ID_MONOTONIC_NS) < asked->next_ns)
        return ERR_OK;
    pbuf_copy_partial(request, asked->stamp, sizeof asked->stamp, TRANSMITTED_AT);
    const lwip_err_t err = udp_sendto(pcb, request, address, port);
    if (err == ERR_OK)
        pause_asking(LWIP_MIN(2 * asked->pause_s, PAUSE_SILENT_S));
    return err;
}

static bool has_kiss_code(const struct pbuf *answer, const char *code)
{
    return pbuf_memcmp(answer, ORIGIN_AT, asked->stamp, sizeof asked->stamp) == 0 &&
           pbuf_memcmp(answer, KISS_CODE_AT, code, 4) == 0;
}

static void obey_refusal(const struct pbuf *answer)
{
    if (has_kiss_code(answer, "RATE")) {
        asked->least_pause_s = LWIP_MIN(2 * LWIP_MAX(asked->least_pause_s, PAUSE_SILENT_S), PAUSE_RATE_MAX_S);
        pause_asking(0);
    } else if (has_kiss_code(answer, "DENY") || has_kiss_code(answer, "RSTR")) {
        os_log_warning("ntp: %s refuses this node, and is not asked for a day", ipaddr_ntoa(&asked->address));
        pause_asking(PAUSE_DENIED_S);
    }
}

static uint64_t word_at(const struct pbuf *answer, uint16_t offset)
{
    uint32_t word = 0;
    pbuf_copy_partial(answer, &word, sizeof word, offset);
    return lwip_ntohl(word);
}

/* The root distance is the server's own bound on its error. The limit is MAXDISP of RFC 5905. */
static bool has_time(const struct pbuf *answer)
{
    enum { DISTANCE_MAX = 16 << 16 }; /* seconds, with a fraction of 16 bits */
    return word_at(answer, ROOT_DELAY_AT) / 2 + word_at(answer, ROOT_DISPERSION_AT) < DISTANCE_MAX &&
           (word_at(answer, TRANSMITTED_AT) || word_at(answer, TRANSMITTED_AT + 4));
}

/* lwIP believes a server that says it has no time, and asks the next one without a pause after a refusal (stratum 0).
 * Both answers are given no valid mode here, so they count as silence. */
uint8_t ntp_header_byte(const struct pbuf *answer, uint16_t offset)
{
    enum { LEAP_SHIFT = 6, STRATUM_MAX = 15 };
    static bool was_usable = true;
    const uint8_t stratum = pbuf_get_at(answer, 1);
    received_leap = pbuf_get_at(answer, 0) >> LEAP_SHIFT;
    const bool usable = received_leap != LEAP_UNSYNCHRONIZED && stratum && stratum <= STRATUM_MAX && has_time(answer);
    if (was_usable && !usable)
        os_log_warning("ntp: ignoring a server that is not synchronized or refuses this node");
    was_usable = usable;
    if (stratum == 0)
        obey_refusal(answer);
    return usable ? pbuf_get_at(answer, offset) : 0;
}

static void ask_again(void *unused)
{
    sntp_stop();
    sntp_init();
}

static uint64_t end_of_month(uint64_t time_ns)
{
    static const uint8_t days[12] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    uint64_t end_ns = 0;
    for (uint32_t month = 0; end_ns <= time_ns; month++) {
        const uint32_t year = 1970 + month / 12;
        end_ns += (days[month % 12] + (month % 12 == 1 && year % 4 == 0 && year != 2100)) * DAY_NS;
    }
    return end_ns;
}

/* As on Linux, 23:59:59 is repeated or left out. */
static bool has_leapt(uint64_t now_ns)
{
    return coming_leap != LEAP_NONE && now_ns + offset_ns + (coming_leap == LEAP_DELETE ? NS_PER_S : 0) >= month_end_ns;
}

void ntp_answered(unsigned seconds, unsigned fraction)
{
    const uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS), before = offset_ns;
    if (has_leapt(now))
        last_leap_ns = month_end_ns;
    offset_ns = (seconds - SECONDS_1970) * NS_PER_S + (fraction * NS_PER_S >> 32) - now;
    if (!answered_ns && offset_ns - before + FAR_NS > 2 * FAR_NS)
        sys_timeout((PAUSE_MIN_S + 1) * 1000, ask_again, NULL);
    month_end_ns = end_of_month(now + offset_ns);
    coming_leap =
        month_end_ns == last_leap_ns ? LEAP_NONE : received_leap; /* the repeated second has the warning too */
    answered_ns = now;
    answered_by = IP_IS_V4(&asked->address) ? lwip_ntohl(ip_2_ip4(&asked->address)->addr) : 0;
    pause_asking(0);
}

static bool has_server(void)
{
    return sntp_getservername(0) || !ip_addr_isany(sntp_getserver(0));
}

void ntp_configure(void)
{
    static char names[SNTP_MAX_SERVERS * 256];
    const char *setting = os_setting("ntp");
    offset_ns = os_clock(CLOCK_ID_REALTIME_NS) - os_clock(CLOCK_ID_MONOTONIC_NS);
    sntp_servermode_dhcp(!setting);
    if (!setting || strcmp(setting, "off") == 0)
        return;
    uint8_t count = 0;
    for (size_t i = 0; setting[i] && i + 1 < sizeof names; i++) {
        names[i] = strchr(", \t", setting[i]) ? 0 : setting[i];
        if (names[i] && (i == 0 || !names[i - 1]))
            sntp_setservername(count++, names + i);
    }
}

/* The first request starts the client. */
err_t ntp_handle_time(struct request *r, const struct net_time_in *in, struct net_time_out *out)
{
    if (!sntp_enabled() && address_ready() && has_server())
        sntp_init();
    if (!answered_ns)
        return has_server() ? E_AGAIN : E_NOT_FOUND;
    out->at_ns = answered_ns;
    out->time_ns = answered_ns + offset_ns;
    if (has_leapt(os_clock(CLOCK_ID_MONOTONIC_NS))) {
        out->at_ns++; /* callers know a new reading by this */
        out->time_ns += coming_leap == LEAP_INSERT ? 1 - NS_PER_S : 1 + NS_PER_S;
    }
    out->server = answered_by;
    return E_OK;
}
