#include <abi/known_paths.h>

#define XXH_INLINE_ALL
#define XXH_VECTOR XXH_SCALAR
#include <xxhash.h>

struct known_key shoal_known_key(const char *path, size_t bytes, uint32_t user)
{
    if (bytes > KNOWN_PATH_BYTES) /* which also leaves out the code for long inputs */
        __builtin_trap();
    const XXH128_hash_t hash = XXH3_128bits_withSeed(path, bytes, user);
    return (struct known_key){hash.low64, hash.high64};
}
