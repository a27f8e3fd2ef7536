# SQLite's library and command, unmodified. Run by tools/build/port_archive.sh.
options="-w -DSQLITE_OMIT_LOAD_EXTENSION -DSQLITE_DEFAULT_MEMSTATUS=0 -DSQLITE_ENABLE_MATH_FUNCTIONS -DHAVE_USLEEP -DHAVE_LOCALTIME_R
    -DUSE_PREAD -D_GNU_SOURCE"
$CC -Os $options -c build/sqlite/shell.c
$CC $options -c build/sqlite/sqlite3.c
llvm-ar rcs libsqlite3.a sqlite3.o
llvm-ar rcs command.a shell.o
