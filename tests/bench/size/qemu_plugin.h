/* The part of QEMU's plugin API that the counter uses. Debian 12 ships no header for it.
 *
 * One build loads into QEMU 7.2 (API version 1) and 10.0 (versions 2 to 4). Of these functions, only
 * qemu_plugin_insn_data differs between them. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PLUGIN_VERSION_COPIES_CODE 3 /* from this version on, qemu_plugin_insn_data copies */

enum { PLUGIN_NO_REGISTERS = 0 };
enum { PLUGIN_READS_AND_WRITES = 3 };

struct plugin_info {
    const char *target;
    int version_least, version;
};
struct plugin_block;
struct plugin_instruction;
typedef void plugin_callback(unsigned cpu, void *data);
typedef void plugin_access_callback(unsigned cpu, uint32_t kind, uint64_t address, void *data);

extern int qemu_plugin_version;
int qemu_plugin_install(uint64_t id, const struct plugin_info *info, int count, char **words);

void qemu_plugin_register_vcpu_tb_trans_cb(uint64_t id, void (*)(uint64_t id, struct plugin_block *));
void qemu_plugin_register_vcpu_tb_exec_cb(struct plugin_block *, plugin_callback *, int registers, void *data);
void qemu_plugin_register_vcpu_insn_exec_cb(struct plugin_instruction *, plugin_callback *, int registers, void *data);
void qemu_plugin_register_vcpu_mem_cb(struct plugin_instruction *, plugin_access_callback *, int registers,
                                      int accesses, void *data);
bool qemu_plugin_mem_is_store(uint32_t kind);
size_t qemu_plugin_tb_n_insns(const struct plugin_block *);
struct plugin_instruction *qemu_plugin_tb_get_insn(const struct plugin_block *, size_t index);
size_t qemu_plugin_insn_size(const struct plugin_instruction *);
uint64_t qemu_plugin_insn_vaddr(const struct plugin_instruction *);
void *qemu_plugin_insn_haddr(const struct plugin_instruction *);

/* Before version 3 it takes only the instruction, and returns a pointer to the code. */
size_t qemu_plugin_insn_data(const struct plugin_instruction *, void *to, size_t bytes);

/* It exists from version 2 on. Those QEMUs refuse plugins of version 1, and earlier ones refuse version 2. */
__attribute__((weak)) int qemu_plugin_num_vcpus(void);
