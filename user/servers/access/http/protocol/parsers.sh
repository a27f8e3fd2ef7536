# The libraries that parse HTTP and JSON. Run by tools/build/third_party.sh.
cp build/third_party/{llhttp/src/src/{api,http,llhttp},yyjson/src/src/yyjson}.c .
tools/build/compile_many.py $CC -Os -w -fno-vectorize -fno-slp-vectorize -Dyyjson_inline=inline -- ./*.c
llvm-ar qcs "$OUT/parsers.a" ./*.o
