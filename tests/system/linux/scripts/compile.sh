#!/bin/bash
# make and gcc build a program and its shared library in parallel.
set -eu
cd "$(mktemp -d)"
echo 'int answer(void) { return 42; }' > answer.c
printf '#include <stdio.h>\nint answer(void);\nint main(void) { printf("%%d\\n", answer()); }\n' > main.c
printf 'main: main.o libanswer.so\n\tgcc -o $@ main.o -L. -lanswer\nlibanswer.so: answer.c\n\tgcc -O2 -shared -fPIC -o $@ $<\n' > Makefile
make -s -j2
[ "$(LD_LIBRARY_PATH=. ./main)" = 42 ]
make -q
echo 'all done'
