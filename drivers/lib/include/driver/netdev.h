/* A network card: the library keeps the rings of abi/netdev.h with the client; the hardware's callbacks move frames. */
#pragma once

#include <abi/netdev.h>
#include <driver/driver.h>

struct netdev_hardware {
    void *context;
    uint64_t mac;     /* first byte of the address lowest */
    uint32_t mtu;     /* the device's default */
    uint32_t mtu_max; /* what `configure` accepts, at most NETDEV_MTU_MAX; 0 means `mtu` */
    bool link_up;
    /* Room for a frame of NETDEV_FRAME_BYTES(the configured MTU, at first `mtu`) that the card will send, or NULL: none
     * free now. */
    void *(*send_room)(void *context);
    /* The frame of `bytes` bytes lies in the room last given: send it. */
    void (*send)(void *context, uint32_t bytes);
    /* All frames of one go were given. */
    void (*send_end)(void *context);
    /* Interrupts `bits` came: netdev_received for each frame, netdev_carrier on a change. */
    void (*interrupt)(void *context, uint64_t bits);
    /* Optional. Prepares for frames of that MTU, which is never below the lesser of 1500 and `mtu_max`, and lets that
     * VLAN id (0: none) pass. Tags stay in the frames. It may be called again with the same values. */
    err_t (*configure)(void *context, uint32_t mtu, uint32_t vlan);
};

/* A frame arrived; false: it was dropped, nobody takes it. */
bool netdev_received(const void *frame, uint32_t bytes);
/* A frame in several buffers: this for each but the last, which goes to netdev_received. */
void netdev_received_part(const void *part, uint32_t bytes);
/* In place of netdev_received: the frame is damaged. */
void netdev_received_bad(void);
void netdev_carrier(bool up);

/* Serves the card for ever; returns only an error. */
err_t netdev_run(struct driver *driver, struct netdev_hardware *hardware);
