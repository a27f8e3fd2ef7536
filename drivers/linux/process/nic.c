/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Serves Linux's network interface through the netdev library. */
#include "linux_process.h"

#include <driver/netdev.h>

static struct netdev_hardware nic;
static uint32_t frame_bytes = NETDEV_FRAME_BYTES(NETDEV_MTU_DEFAULT);

static void *send_room(void *context)
{
    loop_enter(0);
    const struct linux_frame *frame = linux_nic_prepare(frame_bytes, frame_bytes);
    return frame ? frame->parts[0].at : NULL;
}

static void send(void *context, uint32_t bytes)
{
    linux_nic_send(bytes, NULL);
}

/* Linux has passed each frame on already. */
static void send_end(void *context) {}

static err_t send_tcp(void *context, const struct netdev_tcp *tcp, const struct netdev_source *source)
{
    loop_enter(0);
    const struct linux_frame *frame = linux_nic_prepare(tcp->segment_bytes ? tcp->data_at : tcp->bytes, tcp->bytes);
    if (!frame)
        return E_FULL;
    for (uint32_t i = 0, offset = 0; i < frame->count; offset += frame->parts[i++].bytes)
        netdev_copy(source, offset, frame->parts[i].at, frame->parts[i].bytes);
    linux_nic_send(tcp->bytes, &(struct linux_tcp){tcp->ip_at, tcp->tcp_at, tcp->data_at, tcp->segment_bytes});
    return E_OK;
}

static void interrupt(void *context, uint64_t bits)
{
    loop_enter(bits);
    if (linux_nic_take_news() != nic.link_up)
        netdev_carrier(!nic.link_up);
    while (netdev_can_receive()) {
        const struct linux_frame *frame = linux_nic_receive();
        if (!frame)
            break;
        const uint32_t last = frame->count - 1;
        if (frame->is_verified)
            netdev_received_sum((struct netdev_sum){.state = NETDEV_SUM_VERIFIED});
        for (uint32_t i = 0; i < last; i++)
            netdev_received_part(frame->parts[i].at, frame->parts[i].bytes);
        netdev_received(frame->parts[last].at, frame->parts[last].bytes);
    }
}

static void describe(void)
{
    struct linux_nic_info info;
    linux_nic_describe(&info);
    nic.mac = info.mac;
    nic.mtu_max = info.mtu_max < NETDEV_MTU_MAX ? info.mtu_max : NETDEV_MTU_MAX;
    for (uint32_t family = 0; family < 2; family++)
        nic.offloads[family] = (struct netdev_offloads){info.checksums[family], info.tso_bytes[family]};
}

/* A driver that cannot fill its receive ring does not fail. It tries again forever. */
static void check_heap(void)
{
    if (heap_grow())
        driver_restart(the_driver, "the heap is too small for the NIC's rings");
}

static err_t configure(void *context, uint32_t mtu, uint32_t vlan)
{
    loop_enter(0);
    if (!linux_nic_configure(mtu, vlan))
        return E_IO;
    if (NETDEV_FRAME_BYTES(mtu) > frame_bytes)
        check_heap();
    frame_bytes = NETDEV_FRAME_BYTES(mtu);
    describe();
    return E_OK;
}

static err_t accept_all(void *context)
{
    loop_enter(0);
    return linux_nic_accept_all() ? E_OK : E_IO;
}

static uint32_t speed_mbps(void *context)
{
    loop_enter(0);
    return linux_nic_speed_mbps();
}

err_t serve_nic(void)
{
    nic = (struct netdev_hardware){.mtu = NETDEV_MTU_DEFAULT,
                                   .send_room = send_room,
                                   .send = send,
                                   .send_end = send_end,
                                   .send_tcp = send_tcp,
                                   .interrupt = interrupt,
                                   .configure = configure,
                                   .accept_all = accept_all,
                                   .speed_mbps = speed_mbps};
    if (!linux_nic_start(NETDEV_QUEUED_BYTES_MAX))
        loop_fail("Linux's driver found no working interface with a MAC address; `log` has its messages");
    check_heap();
    describe();
    loop_begin(linux_nic_has_news);
    return netdev_run(the_driver, &nic);
}
