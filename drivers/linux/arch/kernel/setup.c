/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Boots Linux on its heap, forwards its messages, and shuts it down. */
#include <linux/console.h>
#include <linux/memblock.h>
#include <linux/panic_notifier.h>
#include <linux/reboot.h>
#include <linux/shrinker.h>
#include <linux/start_kernel.h>
#include <shoal/internal.h>

#include <asm/setup.h>
#include <linux/init_syscalls.h>
#include <uapi/linux/sched/types.h>

/* Linux's own boot shows only its critical messages. In the syslog format, each line begins with "<LEVEL>". */
#define OWN_PARAMETERS "loglevel=3 console_msg_format=syslog"

unsigned long shoal_first_pfn;
struct page *shoal_zero_page;

static void *process_stack;
static bool was_short_of_memory;

/* A line has no level if Linux has not read its parameters yet, or if it is the rest of a long line. */
static void forward_line(const char *line, bool is_rest)
{
    static u32 level = LOGLEVEL_CRIT;
    if (!is_rest && line[0] == '<' && line[1] >= '0' && line[1] <= '7' && line[2] == '>') {
        level = line[1] - '0';
        line += strlen("<0>");
    }
    host_log(level, line);
}

static void write_console(struct console *console, const char *text, unsigned int bytes)
{
    static char line[203];
    static size_t length;
    static bool is_rest;
    for (; bytes > 0; bytes--, text++) {
        if (*text != '\n')
            line[length++] = *text;
        if (*text == '\n' || length == sizeof line - 1) {
            line[length] = 0;
            length = 0;
            forward_line(line, is_rest);
            is_rest = *text != '\n';
        }
    }
}

static int on_panic(struct notifier_block *block, unsigned long action, void *reason)
{
    host_panic(reason);
}

void __init setup_arch(char **command_line)
{
    static struct console console = {.name = "shoal", .write = write_console, .flags = CON_ENABLED, .index = -1};
    static struct notifier_block panic_block = {.notifier_call = on_panic};
    static char parameters[COMMAND_LINE_SIZE];
    unsigned long zone_ends[MAX_NR_ZONES] = {[ZONE_NORMAL] = max_pfn};
    strscpy(parameters, boot_command_line);
    *command_line = parameters;
    parse_early_param();
    register_console(&console);
    atomic_notifier_chain_register(&panic_notifier_list, &panic_block);
    memblock_add(PFN_PHYS(shoal_first_pfn), PFN_PHYS(max_mapnr));
    page_group_by_mobility_disabled = true;
    free_area_init(zone_ends);
    shoal_zero_page = virt_to_page(memblock_alloc(PAGE_SIZE, PAGE_SIZE));
}

/* No page here can move. If Linux sorted pages by that, it would hold 8 MiB back from time to time, and report a
 * shortage. It has made its own choice since setup_arch(). */
void __init mem_init(void)
{
    page_group_by_mobility_disabled = true;
    memblock_free_all();
}

static unsigned long note_shortage(struct shrinker *shrinker, struct shrink_control *control)
{
    was_short_of_memory = true;
    return 0;
}

bool linux_was_short_of_memory(void)
{
    return was_short_of_memory;
}

static int __init finish_setup(void)
{
    struct shrinker *shrinker = shrinker_alloc(0, "shoal");
    BUG_ON(!shrinker);
    shrinker->count_objects = shrinker->scan_objects = note_shortage;
    shrinker_register(shrinker);
    return init_mkdir("/init", 0700); /* with this name in place, Linux mounts no root file system */
}
late_initcall(finish_setup);

/* Linux's first thread calls this just before it would start /init. It continues on the process's stack instead. */
void free_initmem(void)
{
    void *abandoned;
    shoal_switch(NULL, &abandoned, process_stack);
}

void __ref linux_boot(u64 heap_bus, u64 heap_bytes, const char *parameters)
{
    min_low_pfn = shoal_first_pfn = PFN_DOWN(heap_bus);
    max_mapnr = PFN_DOWN(heap_bytes);
    max_low_pfn = max_pfn = shoal_first_pfn + max_mapnr;
    high_memory = __va(heap_bus + heap_bytes);
    snprintf(boot_command_line, COMMAND_LINE_SIZE, OWN_PARAMETERS " %s", parameters);
    shoal_switch(NULL, &process_stack, shoal_new_stack(init_stack, start_kernel));
    system_state = SYSTEM_RUNNING;
    /* Linux takes the time in which the process waits for running time, so this thread yields to all others. */
    BUG_ON(sched_setscheduler_nocheck(current, SCHED_IDLE, &(struct sched_param){0}));
}

u64 linux_allocate(u64 bytes)
{
    void *pages = alloc_pages_exact(bytes, GFP_KERNEL | __GFP_NORETRY | __GFP_NOWARN);
    return pages ? __pa(pages) : 0;
}

static long shut_down(void *restarts)
{
    blocking_notifier_call_chain(&reboot_notifier_list, restarts ? SYS_RESTART : SYS_POWER_OFF, NULL);
    system_state = restarts ? SYSTEM_RESTART : SYSTEM_POWER_OFF;
    device_shutdown();
    return 0;
}

void linux_shut_down(bool restarts)
{
    shoal_call(shut_down, (void *)(long)restarts);
}

void machine_restart(char *command)
{
    host_panic("the driver asked to restart the machine");
}

void machine_power_off(void)
{
    host_panic("the driver asked to turn the machine off");
}
