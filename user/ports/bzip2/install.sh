# bzip2 and libbz2. Run by `make ports` in a copy of the sources. Debian's makefile would also build a shared library.
make -j"$JOBS" CC=shoal-cc AR=llvm-ar RANLIB=llvm-ranlib libbz2.a bzip2.o
shoal-cc bzip2.o libbz2.a -o "$PREFIX/bin/bzip2"
install -m 644 libbz2.a "$PREFIX/lib"
install -m 644 bzlib.h "$PREFIX/include"
