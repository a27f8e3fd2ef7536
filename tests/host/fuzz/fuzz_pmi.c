/* What an MPI library sends to its launcher: a line is answered with one line, or ends the rank with a message. The
 * input also chooses the node of each rank. */
#include <err.h>
#include <setjmp.h>

#include "fuzz.h"

static jmp_buf ended;
static struct input placement;

#define errx(status, ...) longjmp(ended, status)
#define warnx(...)        ((void)0)
#include "pmi.c" // NOLINT(bugprone-suspicious-include): `answer` is static

void world_barrier(const struct world *w) {}

void world_put(const struct world *w, const char *key, const char *value)
{
    MUST(strlen(key) < PMI_KEY_BYTES && strlen(value) < PMI_VALUE_BYTES && !strpbrk(value, " \n"));
}

void world_join(struct world *w)
{
    w->has_joined = true;
}

bool world_get(const struct world *w, const char *key, char value_out[PMI_VALUE_BYTES])
{
    memset(value_out, 'v', PMI_VALUE_BYTES - 1);
    value_out[PMI_VALUE_BYTES - 1] = 0;
    return strlen(key) % 2;
}

void world_nodes(const struct world *w, uint32_t *nodes_out)
{
    for (uint32_t rank = 0; rank < w->size; rank++)
        nodes_out[rank] = input_byte(&placement);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    static char line[LINE_BYTES], answered[LINE_BYTES];
    static struct pmi p;
    p = (struct pmi){.world = {.name = "world", .size = (uint32_t)bytes + 1}};
    placement = (struct input){data, bytes};
    snprintf(line, sizeof line, "%.*s", (int)bytes, bytes ? (const char *)data : "");
    FILE *out = fmemopen(answered, sizeof answered, "w");
    if (!setjmp(ended)) {
        answer(&p, line, out);
        MUST(strncmp(answered, "cmd=", 4) == 0 && strchr(answered, '\n') == answered + ftell(out) - 1);
    }
    fclose(out);
    return 0;
}
