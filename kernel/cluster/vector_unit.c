/* Lets the links' cipher use the processor's vector registers. */
#include <kernel/arch.h>
#include <kernel/init.h>
#include <seal/primitives.h>

static void offer_vector_unit(void)
{
    static const struct seal_vector_unit unit = {arch_vector_begin, seal_chacha20_avx2, arch_vector_end};
    seal_use_vector_unit(&unit);
}
INIT_HOOK(INIT_CLUSTER, offer_vector_unit);
