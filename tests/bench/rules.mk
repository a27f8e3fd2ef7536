# Figures in instructions; tests/bench runs it under -icount.
$(eval $(call PLAIN_PROGRAM,test/bench_kernel,tests/bench/guest/kernel.c tests/guest/kernel/guest.c,-Itests/guest/kernel))
$(eval $(call PLAIN_PROGRAM,test/bench_pairs,tests/bench/guest/pairs.c tests/guest/kernel/guest.c,-Itests/guest/kernel))
$(eval $(call PLAIN_PROGRAM,test/bench_faults,tests/bench/guest/faults.c tests/guest/kernel/guest.c,-Itests/guest/kernel))

# make bench-native: the shipped objects in a program for the host. NATIVE_ARGS="memory ciphers" runs only those parts.
NATIVE := $(BUILD)/bench-native
NATIVE_SEAL := $(patsubst %,lib/seal/src/%.o,chacha_avx2 cipher primitives)
$(NATIVE)/user.o: $(PLAIN_COPY) $(LIBC)/shared_heap.o $(LIBC)/thread_heap.o \
  $(call user_objs,lib/base/crc32c lib/base/sha256 user/lib/images/unpack \
    $(addprefix user/libc/,memory/malloc text/scan thread/lock)) \
  $(addprefix $(USER)/programs/bin/fsd.dir/,$(NATIVE_SEAL) $(FS)/buffer.o $(XTS_SOURCES:.c=.o)) $(USER_CRYPTO) $(addprefix $(USER)/,libinflate.a libnewlib.a)
$(NATIVE)/runtime.o: $(PLAIN_COPY)
$(NATIVE)/kernel.o: $(call kernel_objects,bearssl/% lib/base/crc32c lib/base/sha256 $(NATIVE_SEAL:.o=) \
  $(addprefix kernel/arch/x86_64/memory/,copy memory_ops))
NATIVE_OBJECTS := $(addprefix $(NATIVE)/,user.o runtime.o kernel.o)
$(NATIVE_OBJECTS): $(NATIVE)/%.o:
	@mkdir -p $(@D)
	@$(LLD) -r --unique --strip-debug $^ -o $@
	@llvm-objcopy --prefix-symbols=$*_ $@
$(NATIVE)/bench: $(wildcard tests/bench/native/*) $(NATIVE_OBJECTS)
	@$(CLANG) $(STANDARD) -O2 $(WARN) -Wno-missing-prototypes $(USER_INCLUDE_OS) $(IMAGES_INCLUDE) $(XTS_INCLUDE) -Ilib/seal/include \
	  -isystem $(DEFLATE) -isystem $(THIRD)/xxhash/src -fPIC -no-pie -pthread -fuse-ld=lld -Wl,--gc-sections \
	  $(filter %.c %.o,$^) -lcrypto -ldeflate -lxxhash -lm -o $@
lint-commands: $(NATIVE)/bench

BENCH_TARGETS += bench-native
.PHONY: bench-native
bench-native: setup-bench
	@tools/build/build.sh $(MAKE) $(NATIVE)/bench
	@PYTHONPATH=tools $(PYTHON) -m shoalbench.native $(NATIVE_ARGS)
