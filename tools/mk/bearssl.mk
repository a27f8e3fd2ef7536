# The primitives that lib/seal stands on, from the distribution's BearSSL: constant-time code, without vector registers except for AES.
BEARSSL := $(THIRD)/bearssl/src
BEARSSL_SRCS := $(addprefix $(BEARSSL)/src/,symcipher/chacha20_ct.c symcipher/poly1305_ctmulq.c ec/ec_c25519_m31.c \
  hash/sha2small.c mac/hmac.c kdf/hkdf.c codec/dec32be.c codec/enc32be.c codec/dec32le.c codec/enc32le.c codec/ccopy.c)
BEARSSL_FLAGS := -I$(BEARSSL)/inc -I$(BEARSSL)/src -w -DBR_USE_URANDOM=0 -DBR_USE_UNIX_TIME=0 -DBR_SSE2=0 -DBR_RDRAND=0
# Only lib/seal/src/cipher.c calls these, on CPUs with AVX2. Unswitching takes the tests of the key size out of the loop.
BEARSSL_AES := symcipher/aes_x86ni symcipher/aes_x86ni_ctr hash/ghash_pclmul
BEARSSL_AES_FLAGS := -O3 -mllvm -unswitch-threshold=500 -mavx2 -maes -mpclmul -mprefer-vector-width=128 -mstackrealign -fno-lto -ffreestanding

# $(1) folder for the objects, $(2) flags: the objects' names are $(call bearssl_objs,$(1)).
bearssl_objs = $(patsubst $(BEARSSL)/src/%.c,$(1)/%.o,$(BEARSSL_SRCS)) $(BEARSSL_AES:%=$(1)/%.o)
define BEARSSL_RULES
$(BEARSSL_AES:%=$(1)/%.o): BEARSSL_FLAGS += $(BEARSSL_AES_FLAGS)
$(BEARSSL_AES:%=$(1)/%.o): tools/mk/bearssl.mk
$(1)/%.o: $(BEARSSL)/src/%.c
	@mkdir -p $$(@D)
	@$$(COMPILE) $(2) $$(BEARSSL_FLAGS) -c $$< -o $$@
endef
$(BEARSSL_SRCS) $(BEARSSL_AES:%=$(BEARSSL)/src/%.c) $(BEARSSL)/inc/bearssl.h: $(THIRD)/bearssl/src.stamp ;

# The archive for test programs.
$(eval $(call BEARSSL_RULES,$(BUILD)/host/bearssl,-O2 -g))
$(BUILD)/host/bearssl.a: $(call bearssl_objs,$(BUILD)/host/bearssl)
	@rm -f $@; ar rcs $@ $^
