/* DNS queries of programs in images: any bytes are ignored, or answered within one message. */
#include "dns/dns_message.h"
#include "fuzz.h"

/* The same bytes serve as the records of a server's long answer. */
static void pass_on(const struct dns_message *query, const uint8_t *data, size_t bytes)
{
    uint8_t answer[DNS_UDP_BYTES + 1];
    for (size_t i = 0; i < sizeof answer; i++)
        answer[i] = data[i % bytes];
    MUST(dns_fit_datagram(answer, sizeof answer, query) <= query->udp_bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    uint32_t address = 0;
    struct dns_message m = {.length = bytes < DNS_MESSAGE_BYTES ? (uint32_t)bytes : DNS_MESSAGE_BYTES};
    enum dns_result result;
    memcpy(m.bytes, data, m.length);
    if (!dns_begin_answer(&m, &result))
        return 0;
    MUST(m.length <= bytes && strlen(m.name) <= DNS_NAME_MAX);
    if (result == DNS_FOUND)
        pass_on(&m, data, bytes);
    if (result == DNS_FOUND && !dns_reversed_address(&m, &address))
        dns_add_host_name(&m, m.name);
    for (int i = 0; result == DNS_FOUND && i < 64; i++)
        dns_add_address(&m, address);
    dns_end_answer(&m, result);
    MUST(dns_fit_datagram(m.bytes, m.length, &m) <= m.udp_bytes);
    MUST(m.length <= DNS_MESSAGE_BYTES && !dns_begin_answer(&m, &result)); /* an answer is never answered */
    return 0;
}
