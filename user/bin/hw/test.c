/* hw test: runs the checks and prints their report. */
#include "checks.h"
#include "commands.h"

#include <base/vector.h>
#include <cli/json.h>
#include <cli/net.h>
#include <cpuid.h>
#include <os/log.h>
#include <os/startup.h>
#include <stdarg.h>
#include <stdlib.h>

struct figure {
    char name[32];
    uint64_t value;
    const char *unit;
};

static struct json *json; /* NULL: text */
static unsigned failures;
static struct figure *figures;
static size_t figure_count;

void report(const char *check, enum verdict verdict, const char *format, ...)
{
    static const char *const words[] = {"passed", "failed", "skipped"};
    char detail[320];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(detail, sizeof detail, format, arguments);
    va_end(arguments);
    if (verdict == FAILED)
        failures++;
    if (!json) {
        printf("%-8s %-8s %s\n", check, words[verdict], detail);
        fflush(stdout); /* the next check may hang the machine */
        return;
    }
    json_object(json, NULL);
    json_string(json, "check", check);
    json_string(json, "result", words[verdict]);
    json_string(json, "detail", detail);
    json_end(json);
}

void measured(const char *part, const char *what, uint64_t value, const char *unit)
{
    if (!GROW_ARRAY(&figures, figure_count, 1, realloc))
        exit(fail("out of memory"));
    struct figure *f = &figures[figure_count++];
    *f = (struct figure){.value = value, .unit = unit};
    snprintf(f->name, sizeof f->name, "%s_%s", part, what);
}

static void print_figures(void)
{
    puts("\nMEASUREMENT         VALUE UNIT");
    for (const struct figure *f = figures; f < figures + figure_count; f++)
        printf("%-16s %8lu %s\n", f->name, (unsigned long)f->value, f->unit);
}

static void print_figures_as_json(void)
{
    json_array(json, "measurements");
    for (const struct figure *f = figures; f < figures + figure_count; f++) {
        json_object(json, NULL);
        json_string(json, "name", f->name);
        json_uint(json, "value", f->value);
        json_string(json, "unit", f->unit);
        json_end(json);
    }
    json_end(json);
}

static const char *processor_name(void)
{
    static unsigned words[13];
    for (size_t i = 0; i < 3; i++)
        __get_cpuid(0x80000002 + (unsigned)i, &words[4 * i], &words[4 * i + 1], &words[4 * i + 2], &words[4 * i + 3]);
    const char *name = (const char *)words;
    return name + strspn(name, " ");
}

static int describe_machine(const struct system_info *system)
{
    if (json) {
        json_object(json, NULL);
        JSON_FIELD(json, "version", system->version);
        json_string(json, "processor", processor_name());
        json_uint(json, "cpus", system->cpus);
        json_uint(json, "memory_bytes", system->usable_bytes);
        json_bool(json, "dma_protected", system->dma_protected);
    } else {
        printf("Version    %.32s\nProcessor  %s\nCPUs       %u\nMemory     %lu MiB\nDMA        %s\n\n", system->version,
               processor_name(), (unsigned)system->cpus, (unsigned long)(system->usable_bytes >> 20),
               system->dma_protected ? "protected" : "unprotected");
    }
    return hw_list(json, "devices", false);
}

int test_run(const char *host_name, bool as_json)
{
    static struct json writer;
    struct system_info system;
    uint32_t host = 0;
    if (host_name && net_address("hw", host_name, &host))
        return 1;
    err_t err = os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_INFO, (uint64_t)&system, 0, 0, 0).err;
    if (err != E_OK)
        return fail("cannot describe the machine: %s", os_error_text(err));
    writer.out = stdout;
    json = as_json ? &writer : NULL;
    const int status = describe_machine(&system);
    if (json)
        json_array(json, "checks");
    else
        puts("\nCHECK    RESULT   DETAIL");
    check_drivers();
    check_cpus(&system);
    check_clocks(&system);
    measure_clocks(&system);
    measure_ipc();
    check_memory(&system);
    check_disks();
    check_network(host);
    if (json) {
        json_end(json);
        print_figures_as_json();
        json_end(json);
    } else {
        print_figures();
    }
    return failures ? fail("%u of the checks failed", failures) : status;
}
