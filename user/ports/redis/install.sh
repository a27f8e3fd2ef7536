# The Redis server and client. Run by `make ports` in a copy of the sources.
make -j"$JOBS" -C src redis-server redis-cli CC=shoal-cc uname_S=Shoal MALLOC=libc USE_SYSTEMD=no OPTIMIZATION=-O1 DEBUG= \
    CFLAGS="-D_GNU_SOURCE -w" FINAL_LIBS=
install src/redis-server src/redis-cli "$PREFIX/bin"
