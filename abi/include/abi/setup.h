/* Policy that user space gives the kernel at boot. The operations are in abi/setup_ops.def. */
#pragma once

#include <abi/types.h>

enum {
#define OP(name, type, number, right, text) OP_##name = number,
#include "../../setup_ops.def"
#undef OP
};

#define POWER_NOTICE_MS     5000u
#define POWER_NOTICE_MAX_MS 300000u
#define NAME_RULES_MAX      16u

enum { MEMORY_BELOW_4G = 2 }; /* with MEMORY_DMA: for a device with 32-bit addresses */

/* MSI and the pin have only interrupt 0. */
enum irq_kind { IRQ_KIND_BEST = 0, IRQ_KIND_MSIX = 1, IRQ_KIND_MSI = 2, IRQ_KIND_PIN = 3 };

/* An enum device_kind: the registers of the chipset and the mainboard. Its holder is as trusted as the kernel until
 * DEVICE_CONFINE. Its `location` is the address of ACPI's root pointer, or 0. */
enum { DEVICE_PLATFORM = 5 };

/* The kernel runs the final steps before it resets the machine, powers it off or halts in a panic. They outlive the
 * process that stored them. */
#define FINAL_STEPS_MAX     64u
#define FINAL_STEPS_WAIT_MS 5000u /* for all steps together; the rest is then skipped */

/* ACPI's numbers. A register in memory must be aligned and below 4 GiB. */
enum register_space { REGISTER_MEMORY = 0, REGISTER_PORT = 1 };

/* A write stores `value` and keeps the register's bits in `mask`. Among the final steps, a read is repeated until the
 * bits in `mask` equal `value`. */
struct register_step {
    uint64_t address;
    uint32_t mask, value;
    uint16_t space; /* enum register_space */
    uint16_t width; /* 1, 2 or 4 bytes */
    uint32_t writes;
};

enum name_space {
    NAME_SPACE_KEYS = 0,  /* keys, locks and cluster-wide names */
    NAME_SPACE_OFFERS = 1 /* the names of cluster.node_service */
};

/* Denies names to some handles of the cluster service. The first rule that matches counts. */
struct name_rule {
    uint16_t space;          /* enum name_space */
    uint8_t exact;           /* 0: `name` is a prefix */
    uint8_t accounts_only;   /* it applies only to the handles of accounts */
    uint32_t exempt_classes; /* it does not apply to a handle with any of these */
    char name[32];
    char substitute[32]; /* the offer that such a handle gets in its place; empty: none */
};

/* A rate of CPU time. What it would give in `window_slices` time slices can be used in one burst. */
struct share_rate {
    uint32_t millis; /* thousandths, at least 1 */
    uint32_t window_slices;
};

/* How far shares that are not batch work are preferred. Without a policy they are not. */
struct share_policy {
    struct share_rate each;   /* of a CPU, for one share */
    struct share_rate urgent; /* of the node, for all of them, before reservations */
    struct share_rate prompt; /* of the node, for all of them, before other batch work */
};
