# zlib and its minigzip example. Run by `make ports` in a copy of the sources.
CC=shoal-cc AR=llvm-ar RANLIB=llvm-ranlib CFLAGS=-O2 ./configure --static --prefix="$PREFIX"
make -j"$JOBS" minigzip install
install minigzip "$PREFIX/bin"
