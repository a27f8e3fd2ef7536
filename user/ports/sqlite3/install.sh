# The library of the default image's sqlite3, and SQLite's benchmark. Run by `make ports` in a copy of the sources.
install -m 644 ../../archives/sqlite3/libsqlite3.a "$PREFIX/lib"
install -m 644 ../../sqlite/sqlite3.h "$PREFIX/include"
printf '%s\n' 'Name: SQLite' 'Description: SQL database engine' "Version: $(cat VERSION)" 'Libs: -lsqlite3' \
    >"$PREFIX/lib/pkgconfig/sqlite3.pc"
shoal-cc -w test/speedtest1.c -lsqlite3 -o "$PREFIX/bin/speedtest1"
