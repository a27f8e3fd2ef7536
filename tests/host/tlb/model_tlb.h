/* A processor that keeps every translation for as long as the architecture allows. This header comes before each source
 * file, so that the kernel's code runs on it. */
#pragma once

#include <arch/x86_64/cpu.h>
#include <kernel/arch.h>

#define cpu_this() model_cpu
#define cr3_write  model_cr3_write
#define cr4_read   model_cr4_read
#define cr4_write  model_cr4_write
#define invlpg     model_invlpg
#define invpcid    model_invpcid

#define MODEL_CPUS 3u

extern struct cpu *model_cpu;
extern uint32_t model_misses;

void model_reset(uint64_t cr4); /* of this CPU */
uint64_t model_root(void);
void model_cr3_write(uint64_t value);
uint64_t model_cr4_read(void);
void model_cr4_write(uint64_t value);
void model_invlpg(uint64_t address);
void model_invpcid(uint64_t kind, uint64_t pcid, uint64_t address);

/* The processor caches the entry of a page, and also where its table is. */
enum cached { CACHED_PAGE, CACHED_TABLE };
/* Returns what this CPU has cached for the address. If that is nothing, it caches `in_memory` unless that is 0. */
uint64_t model_look_up(enum cached kind, uint64_t address, uint64_t in_memory);
