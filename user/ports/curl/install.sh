# curl and libcurl, with zlib and without TLS. Run by `make ports` in a copy of the sources.
shoal-configure ./configure --without-ssl --with-zlib --without-libpsl --disable-manual --disable-ldap \
    --disable-dependency-tracking --disable-threaded-resolver CFLAGS=-Os
for part in include lib src; do
    make -j"$JOBS" -C $part install
done
install -m 644 libcurl.pc "$PREFIX/lib/pkgconfig"
