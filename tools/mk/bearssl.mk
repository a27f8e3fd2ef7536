# The primitives that lib/seal stands on, from the distribution's BearSSL: constant-time code, without vector registers.
# AES-GCM, AES-XTS and X25519 are OpenSSL's, whose objects go wherever BearSSL's do.
BEARSSL := $(THIRD)/bearssl/src
BEARSSL_SRCS := $(addprefix $(BEARSSL)/src/,symcipher/chacha20_ct.c symcipher/poly1305_ctmulq.c \
  hash/sha2small.c mac/hmac.c kdf/hkdf.c codec/dec32be.c codec/enc32be.c codec/dec32le.c codec/enc32le.c codec/ccopy.c)
BEARSSL_FLAGS := -I$(BEARSSL)/inc -I$(BEARSSL)/src -w -DBR_USE_URANDOM=0 -DBR_USE_UNIX_TIME=0 -DBR_SSE2=0 -DBR_RDRAND=0

# Each function gets its own section, so that the linker drops the two thirds that lib/seal does not call.
GCM_SOURCES := $(BUILD)/gcm
GCM_PARTS := aes/asm/aesni-x86_64 modes/asm/aesni-gcm-x86_64 modes/asm/ghash-x86_64
$(GCM_PARTS:%=$(GCM_SOURCES)/%.S): $(GCM_SOURCES)/%.S: $(THIRD)/openssl/src.stamp tools/mk/bearssl.mk
	@mkdir -p $(@D)
	@CC=$(CLANG) perl $(THIRD)/openssl/src/crypto/$*.pl elf $@
	@sed -Ei 's/^\.type\s+(\w+),@function/.section .text.\1,"ax",@progbits\n&/' $@

# The ladder with 51-bit limbs. The rest of its file is Ed25519, which needs the whole library.
X25519_SOURCE := $(GCM_SOURCES)/x25519.c
$(X25519_SOURCE): $(THIRD)/openssl/src.stamp tools/mk/bearssl.mk
	@mkdir -p $(@D)
	@{ printf '%s\n' '#include <stdint.h>' '#include <string.h>' 'typedef __uint128_t uint128_t;' \
	     'void seal_wipe(void *, size_t);' && \
	   sed -n '/^#define BASE_2_51_IMPLEMENTED/,/OPENSSL_cleanse/p' $(THIRD)/openssl/src/crypto/ec/curve25519.c | \
	     sed 's/^static void x25519_scalar_mult(/void openssl_x25519(/; s/OPENSSL_cleanse/seal_wipe/' && echo '}'; } >$@

# $(1) folder for the objects, $(2) flags: the objects' names are $(call bearssl_objs,$(1)).
bearssl_objs = $(patsubst $(BEARSSL)/src/%.c,$(1)/%.o,$(BEARSSL_SRCS)) $(GCM_PARTS:%=$(1)/%.o) $(1)/ec/x25519.o
define BEARSSL_RULES
$(1)/ec/x25519.o: $(X25519_SOURCE)
	@$$(MAKE_FOLDER)
	@$$(COMPILE) $(2) -w -c $$< -o $$@
$(GCM_PARTS:%=$(1)/%.o): $(1)/%.o: $(GCM_SOURCES)/%.S
	@$$(MAKE_FOLDER)
	@$$(COMPILE) $(2) -w -Qunused-arguments -Wa,--noexecstack -c $$< -o $$@
$(1)/%.o: $(BEARSSL)/src/%.c
	@$$(MAKE_FOLDER)
	@$$(COMPILE) $(2) $$(BEARSSL_FLAGS) -c $$< -o $$@
-include $(patsubst %.o,%.d,$(call bearssl_objs,$(1)))
endef
$(BEARSSL_SRCS) $(BEARSSL)/inc/bearssl.h: $(THIRD)/bearssl/src.stamp ;

# The archive for servers.
USER_CRYPTO := $(BUILD)/user/libbearssl.a
$(eval $(call BEARSSL_RULES,$(BUILD)/user/bearssl,$$(USER_CFLAGS) -Ilib/base/freestanding))
$(USER_CRYPTO): $(call bearssl_objs,$(BUILD)/user/bearssl)
	@rm -f $@ && llvm-ar rcs $@ $^

# The archive for test programs.
$(eval $(call BEARSSL_RULES,$(BUILD)/host/bearssl,-O2 -g))
$(BUILD)/host/bearssl.a: $(call bearssl_objs,$(BUILD)/host/bearssl)
	@rm -f $@; ar rcs $@ $^
