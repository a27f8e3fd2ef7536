/* The network server: any sequence of requests, frames, pauses and driver faults. It must answer each caller once, keep
 * its invariants, and end up with no socket and no caller's handle. The server lives on from input to input. */
#include "../net/machine.h"
#include "fuzz.h"

#include <abi/file.h>

enum { SOCKETS = 4, STEPS_MAX = 64, DHCP_HEAD_BYTES = 240, ALL = IPC_BYTES_MAX };

static handle_t server, notification, sockets[SOCKETS];
static struct os_memory lent;
static uint8_t scratch[ALL];

static void replace(handle_t *slot, handle_t socket)
{
    if (*slot)
        os_handle_close(*slot);
    *slot = socket;
}

/* From few values, so that sockets meet. */
static struct socket_address some_address(struct input *in)
{
    static const uint32_t hosts[] = {0, OWN_IPV4, OTHER_IPV4, 0x7f000001, UINT32_MAX};
    const uint8_t kind = input_byte(in) % 10, port = input_byte(in) % 3;
    struct socket_address address = ipv4_address(hosts[kind % 5], port);
    if (kind == 5 || kind == 6)
        address = (struct socket_address){.family = SOCKET_IPV6, .port = port, .ip[15] = kind - 5};
    else if (kind == 7)
        address = (struct socket_address){.family = SOCKET_UNIX, .length = 2, .name[1] = (char)port};
    for (size_t i = 0; kind == 8 && i < sizeof address; i++)
        ((uint8_t *)&address)[i] = input_byte(in);
    return address;
}

static void make_sockets(struct input *in, handle_t *slot)
{
    static const uint32_t families[] = {SOCKET_IPV4, SOCKET_IPV6, SOCKET_UNIX, SOCKET_UNSPECIFIED};
    static const uint32_t types[] = {SOCKET_STREAM, SOCKET_DATAGRAM, SOCKET_PACKETS};
    const uint32_t family = families[input_byte(in) % 4], type = types[input_byte(in) % 3];
    handle_t first, second = HANDLE_NONE;
    err_t err;
    if (family)
        err = net_open(server, IN_BACKGROUND, family, type, &first);
    else
        err = net_pair(server, IN_BACKGROUND, type, &first, &second);
    if (err)
        return;
    replace(slot, first);
    if (second)
        replace(&sockets[input_byte(in) % SOCKETS], second);
}

static void send_data(struct input *in, handle_t s, uint32_t flags)
{
    const struct socket_address to = some_address(in);
    const uint32_t to_bytes = input_byte(in) & 1 ? sizeof to : 0, bytes = input_u16(in);
    uint32_t parcel = 0;
    if (input_byte(in) & 1)
        socket_attach(s, IN_BACKGROUND, 0, 0, notification, &parcel);
    if (bytes <= SOCKET_SEND_DATA_MAX)
        socket_send(s, IN_BACKGROUND, flags, parcel, &to, to_bytes, lent.at, bytes, NULL);
    else
        socket_send_bulk(s, IN_BACKGROUND, flags, parcel, &to, to_bytes, lent.handle, 0, bytes, NULL);
}

static void receive_data(struct input *in, handle_t s, uint32_t flags)
{
    const uint32_t bytes = input_u16(in);
    uint32_t parcel = 0;
    if (bytes <= SOCKET_RECEIVE_DATA_MAX)
        socket_receive(s, IN_BACKGROUND, flags, bytes, NULL, &parcel, scratch, ALL, NULL, scratch, ALL, NULL);
    else
        socket_receive_bulk(s, IN_BACKGROUND, flags, lent.handle, 0, bytes, NULL, &parcel, scratch, ALL, NULL);
    if (parcel && bytes & 1)
        socket_detach(s, IN_BACKGROUND, parcel, NULL, NULL);
}

static void request(struct input *in)
{
    enum { OPEN, CLOSE, BIND, LISTEN, CONNECT, ACCEPT, SEND, RECEIVE, SHUTDOWN, SET, GET, POLL, REPORT, REQUESTS };
    const uint8_t what = input_byte(in) % REQUESTS, small = input_byte(in),
                  flags = small & (SOCKET_FLAGS_ALL | SOCKET_IF_FITS | SOCKET_MAY_SHARE);
    handle_t *slot = &sockets[input_byte(in) % SOCKETS], s = *slot, accepted;
    const struct socket_address address = what == BIND || what == CONNECT ? some_address(in) : ipv4_address(0, 0);
    if (what == OPEN || !s)
        make_sockets(in, slot);
    else if (what == CLOSE)
        replace(slot, HANDLE_NONE);
    else if (what == BIND)
        socket_bind_to(s, IN_BACKGROUND, &address, sizeof address);
    else if (what == LISTEN)
        socket_listen(s, IN_BACKGROUND, small);
    else if (what == CONNECT)
        socket_connect_to(s, IN_BACKGROUND, flags, &address, sizeof address);
    else if (what == ACCEPT && !socket_accept_from(s, IN_BACKGROUND, flags, &accepted, scratch, ALL, NULL))
        replace(&sockets[input_byte(in) % SOCKETS], accepted);
    else if (what == SEND)
        send_data(in, s, flags);
    else if (what == RECEIVE)
        receive_data(in, s, flags);
    else if (what == SHUTDOWN)
        socket_shutdown(s, IN_BACKGROUND, small % 4);
    else if (what == SET)
        socket_set(s, IN_BACKGROUND, flags, input_u16(in));
    else if (what == GET)
        socket_get(s, IN_BACKGROUND, small % (SOCKET_PROTOCOL + 2), NULL);
    else if (what == POLL)
        file_poll(s, IN_BACKGROUND, small, 1, notification, NULL);
    else if (what == REPORT)
        socket_take_report(s, IN_BACKGROUND, scratch, ALL, NULL);
}

/* The input changes the server's last datagram, so that an answer of DHCP, DNS or NTP has the id that is expected. */
static void answer(const uint8_t *changes, size_t bytes)
{
    uint8_t message[FRAME_MAX];
    for (size_t i = 0; i < bytes; i++)
        message[i] = changes[i] ^ (i < nic.last.bytes && i < DHCP_HEAD_BYTES ? nic.last.data[i] : 0);
    nic_answer(message, (uint32_t)bytes);
}

static void frame(struct input *in)
{
    enum { RAW, IPV4, IPV6, ANSWER, LOOKUP, KINDS };
    const uint8_t kind = input_byte(in) % KINDS, protocol = input_byte(in);
    const uint16_t fragment = (uint16_t)input_u16(in);
    char name[NET_RESOLVE_NAME_MAX + 1];
    size_t bytes;
    uint8_t *data = input_piece(in, &bytes);
    if (kind == RAW)
        nic_receive(data, (uint32_t)bytes);
    else if (kind == IPV4)
        nic_receive_ipv4(OTHER_IPV4, OWN_IPV4, protocol, fragment, data, (uint32_t)bytes);
    else if (kind == IPV6)
        nic_receive_ipv6(protocol, data, (uint32_t)bytes);
    else if (kind == ANSWER)
        answer(data, bytes);
    else if (snprintf(name, sizeof name, "%.*s", (int)bytes, (const char *)data) && protocol & 1)
        net_resolve_ipv6(server, IN_BACKGROUND, name, scratch, ALL, NULL);
    else
        net_resolve(server, IN_BACKGROUND, name, NULL);
    free(data);
}

static void event(struct input *in)
{
    enum { PAUSE, CANCEL, ICMP_ERROR, LINK, DRIVER_ENDS, LOSS, PING, TIME, CONFLICT, EVENTS };
    const uint8_t what = input_byte(in) % EVENTS, value = input_byte(in);
    if (what == PAUSE)
        machine_run(value * 20ull);
    else if (what == CANCEL)
        machine_cancel_calls();
    else if (what == ICMP_ERROR)
        nic_answer_icmp(value & 15, value >> 4);
    else if (what == LINK)
        nic_set_link(0, value & 1);
    else if (what == DRIVER_ENDS)
        nic.cards[0].has_ended = true;
    else if (what == LOSS)
        path.loses_every = value % 8;
    else if (what == PING)
        net_ping(server, IN_BACKGROUND, OTHER_IPV4, value * 40u, 100, NULL);
    else if (what == TIME)
        net_time(server, IN_BACKGROUND, NULL, NULL, NULL);
    else
        nic_receive_arp_reply(OWN_IPV4);
}

static void start(void)
{
    server = machine_start((const char *const[]){"address=10.0.0.1/24", "dns=10.0.0.2", "ntp=10.0.0.2", NULL});
    os_create(HANDLE_NONE, OBJECT_NOTIFICATION, 0, 0, 0, &notification);
    os_memory_create(IPC_LENT_MAX, 0, &lent);
    nic.mirrors = true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    static void (*const steps[])(struct input *) = {request, request, frame, event};
    struct input in = {data, bytes};
    char status[NET_STATUS_TEXT_MAX + 1];
    if (!server)
        start();
    const uint32_t handles = handles_open();
    for (uint32_t i = 0; in.left && i < STEPS_MAX; i++, machine_run(0))
        steps[input_byte(&in) % 4](&in);
    for (uint32_t i = 0; i < SOCKETS; i++)
        replace(&sockets[i], HANDLE_NONE);
    machine_cancel_calls();
    path.loses_every = 0;
    nic_set_link(0, true);
    machine_run(1100);
    MUST(net_status(server, IN_BACKGROUND, NULL, NULL, NULL, NULL, status) == E_OK && strstr(status, "; 0 sockets;"));
    MUST(handles_open() == handles);
    return 0;
}
