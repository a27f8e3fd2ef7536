/* The SQLite database that indexes a store. */
#include "store/format1/format1.h"

#define LOG_FRAMES_MAX 256u

static const char *const sources[] = {
#define STATEMENT(name, sql) sql,
#include "statements.def"
#undef STATEMENT
};

static int check(struct store *s, int result)
{
    if (result != SQLITE_OK && result != SQLITE_ROW && result != SQLITE_DONE) {
        s->corrupt |= !s->failed && (result == SQLITE_CORRUPT || result == SQLITE_NOTADB);
        s->failed = true;
    }
    return result;
}

static void execute(struct store *s, const char *sql)
{
    if (!s->failed)
        check(s, sqlite3_exec(s->v1->db, sql, NULL, NULL, NULL));
}

/* Exclusive locking lets SQLite use a write-ahead log without shared memory. */
void index_open(struct store *s)
{
    partition_attach(s);
    if (check(s,
              sqlite3_open_v2("index", &s->v1->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, s->v1->partition.name)))
        return;
    sqlite3_db_config(s->v1->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    execute(s, "PRAGMA locking_mode = EXCLUSIVE");
    execute(
        s,
        "PRAGMA synchronous = FULL; PRAGMA secure_delete = OFF; PRAGMA temp_store = MEMORY; PRAGMA cache_spill = OFF");
    execute(s, "PRAGMA cache_size = 384");
    sqlite3_wal_autocheckpoint(s->v1->db, LOG_FRAMES_MAX);
}

/* A power cut may have lost the padding after the last sync. The next sync would then rewrite that one's block. */
void index_restart_log(struct store *s)
{
    execute(s, "PRAGMA wal_checkpoint");
}

void index_close(struct store *s)
{
    for (int i = 0; i < STATEMENT_COUNT; i++) {
        sqlite3_finalize(s->v1->statements[i]);
        s->v1->statements[i] = NULL;
    }
    sqlite3_close(s->v1->db);
    s->v1->db = NULL;
    partition_detach(s);
}

static sqlite3_stmt *prepare(struct store *s, enum statement statement, uint64_t key)
{
    sqlite3_stmt **prepared = &s->v1->statements[statement];
    if (s->failed || (!*prepared && check(s, sqlite3_prepare_v2(s->v1->db, sources[statement], -1, prepared, NULL))))
        return NULL;
    if (sqlite3_bind_parameter_count(*prepared) >= 1)
        sqlite3_bind_int64(*prepared, 1, (int64_t)key);
    return *prepared;
}

void index_run(struct store *s, enum statement statement)
{
    buffer_drop(index_query(s, statement, 0));
}

void index_change(struct store *s, enum statement statement, uint64_t key, struct slice bytes, uint64_t number)
{
    if (!s->v1->in_transaction)
        index_run(s, SQL_BEGIN);
    s->v1->in_transaction = true;
    sqlite3_stmt *prepared = prepare(s, statement, key);
    if (!prepared)
        return;
    if (sqlite3_bind_parameter_count(prepared) >= 2)
        sqlite3_bind_blob(prepared, 2, bytes.at, (int)bytes.bytes, SQLITE_STATIC);
    if (sqlite3_bind_parameter_count(prepared) >= 3)
        sqlite3_bind_int64(prepared, 3, (int64_t)number);
    check(s, sqlite3_step(prepared));
    sqlite3_reset(prepared);
}

struct buffer *index_query(struct store *s, enum statement statement, uint64_t key)
{
    struct buffer *rows = NULL;
    sqlite3_stmt *prepared = prepare(s, statement, key);
    while (prepared && check(s, sqlite3_step(prepared)) == SQLITE_ROW) {
        int64_t number;
        struct slice column = SLICE_OF(number);
        if (sqlite3_column_type(prepared, 0) == SQLITE_INTEGER) {
            number = sqlite3_column_int64(prepared, 0);
        } else {
            column.at = sqlite3_column_blob(prepared, 0);
            column.bytes = (size_t)sqlite3_column_bytes(prepared, 0);
        }
        struct buffer *longer = buffer_join(buffer_slice(rows), column.at ? column : NO_BYTES);
        buffer_drop(rows);
        rows = longer;
    }
    sqlite3_reset(prepared);
    return rows;
}

bool index_get(struct store *s, enum statement statement, uint64_t key, void *to, size_t bytes)
{
    struct buffer *row = index_query(s, statement, key);
    bool found = slice_get(buffer_slice(row), to, bytes);
    buffer_drop(row);
    return found;
}
