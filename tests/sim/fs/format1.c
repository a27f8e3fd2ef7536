/* Stores of format 1, which only release 0.2 has made. While world.keeps_format1, a blank disk gets that format, and a
 * conversion finds no space. */
#include "store/format1/format1.h"
#include "../wrap.h"
#include "sim.h"
#include "store/format2/format2.h"

#define LOG_BYTES (4u << 20)

PROBE(format2_create);
PROBE(format2_convert);

static const char schema[] = "PRAGMA journal_mode = MEMORY;"
                             "BEGIN;"
                             "CREATE TABLE meta (id INTEGER PRIMARY KEY, row BLOB);"
                             "CREATE TABLE registers (id INTEGER PRIMARY KEY, row BLOB);"
                             "CREATE TABLE chunks (id INTEGER PRIMARY KEY, row BLOB);"
                             "CREATE TABLE slots (id INTEGER PRIMARY KEY, row BLOB, longest_run INTEGER);"
                             "CREATE INDEX slots_by_run ON slots (longest_run);"
                             "INSERT INTO meta VALUES (%d, zeroblob(%zu));"
                             "COMMIT;"
                             "PRAGMA journal_mode = WAL";

static int find_no_log(sqlite3_vfs *vfs, const char *name, int flags, int *exists)
{
    *exists = false;
    return SQLITE_OK;
}

static err_t create_index(struct store *s)
{
    struct format1 *v1 = allocate(sizeof *v1);
    char statements[sizeof schema + 16];
    int checksum_bytes = sizeof(uint64_t);
    snprintf(statements, sizeof statements, schema, META_TOTALS, sizeof v1->totals);
    s->v1 = v1;
    v1->partition.log_bytes = LOG_BYTES;
    partition_attach(s);
    v1->partition.index_bytes = 0;
    v1->partition.vfs.xAccess = find_no_log;
    const bool has_failed =
        sqlite3_open_v2("index", &v1->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, v1->partition.name) ||
        sqlite3_db_config(v1->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL) ||
        sqlite3_exec(v1->db, "PRAGMA locking_mode = EXCLUSIVE; PRAGMA page_size = 4096", NULL, NULL, NULL) ||
        sqlite3_file_control(v1->db, NULL, SQLITE_FCNTL_RESERVE_BYTES, &checksum_bytes) ||
        sqlite3_exec(v1->db, statements, NULL, NULL, NULL);
    index_close(s);
    release(v1);
    s->v1 = NULL;
    return has_failed ? E_IO : E_OK;
}

err_t probe_format2_create(struct store *s)
{
    struct PACKED {
        struct superblock common;
        uint64_t log_bytes;
    } super = {.log_bytes = LOG_BYTES};
    if (!world.keeps_format1 || s->in_memory)
        return real_format2_create(s);
    TRY(create_index(s));
    superblock_seal(s, &super.common, 1, sizeof super);
    for (uint64_t copy = 0; copy < SUPERBLOCKS; copy++)
        TRY(medium_write(s, copy, SLICE_OF(super)));
    TRY(medium_flush(s));
    return format1_load(s, (const uint8_t *)&super);
}

err_t probe_format2_convert(struct store *s)
{
    if (world.keeps_format1)
        return E_FULL;
    return real_format2_convert(s);
}
