# Builds $(OUT)/libraries.a for user/servers/access/rules.mk, from libssh 0.11 and Mbed TLS 3.6.
.DELETE_ON_ERROR:
LIBSSH := agent auth base64 bignum bind bind_config buffer callbacks chachapoly channels client config config_parser connect \
  connector crypto_common curve25519 dh dh_key ecdh ecdh_mbedcrypto error getrandom_mbedcrypto gzip init kdf kex \
  knownhosts libmbedcrypto log match mbedcrypto_missing md_mbedcrypto messages misc options packet packet_cb packet_crypt pki \
  pki_container_openssh pki_ed25519 pki_ed25519_common pki_mbedcrypto poll server session sftp sftp_common sftpserver socket \
  string threads threads/mbedtls threads/noop token wrapper \
  $(addprefix external/,bcrypt_pbkdf blowfish chacha ed25519 fe25519 ge25519 poly1305 sc25519)
MBEDTLS := aes aesni asn1parse asn1write base64 bignum bignum_core cipher cipher_wrap constant_time ctr_drbg ecdh ecdsa ecp \
  ecp_curves entropy error gcm hmac_drbg md oid pem pk pk_ecc pk_wrap pkparse pkwrite platform_util rsa rsa_alt_helpers \
  sha1 sha256 sha512 threading x509 x509_create x509_crt x509write x509write_crt psa_crypto psa_util \
  $(addprefix psa_crypto_,aead cipher client driver_wrappers_no_static ecp hash mac random rsa slot_management) \
  $(addprefix ssl_,ciphersuites msg tls tls12_server tls13_generic tls13_keys tls13_server)
SOURCES := $(LIBSSH:%=$(THIRD)/libssh/src/src/%.c) $(MBEDTLS:%=$(THIRD)/mbedtls/src/library/%.c) \
  $(addprefix $(THIRD)/,cjson/src/cJSON.c http-parser/src/http_parser.c bearssl/src/src/ec/ec_c25519_m31.c \
    bearssl/src/src/codec/ccopy.c)
OBJECTS := $(SOURCES:$(THIRD)/%.c=$(OUT)/%.o)

# Every node keeps the image in memory, so only the arithmetic is optimised for speed.
OPTIMISE := -Os
$(filter $(addprefix %/,chacha.o poly1305.o fe25519.o ec_c25519_m31.o),$(OBJECTS)): OPTIMISE := -O2
OPTIONS := -w -g0 -fno-vectorize -fno-slp-vectorize -D_GNU_SOURCE -DCJSON_NESTING_LIMIT=32 -DHTTP_MAX_HEADER_SIZE=8192 \
  -DBR_AES_X86NI=0 -DBR_SSE2=0 -DBR_RDRAND=0 -idirafter $(THIRD)/libssh/src/src -idirafter $(THIRD)/bearssl/src/src

# libssh expects POSIX's strerror_r. newlib's GNU variant fills the buffer too, and libssh uses only the buffer.
$(OUT)/libssh/src/src/misc.o: OPTIONS += -Wno-int-conversion
$(OUT)/libssh/src/src/channels.o: REDIRECTS := -Dssh_message_handle_channel_request=on_channel_request

$(OUT)/libraries.a: $(OBJECTS)
	@rm -f $@
	@llvm-ar qcs $@ $^

$(OUT)/%.o: $(THIRD)/%.c $(INPUTS)
	@mkdir -p $(@D)
	@$(COMPILE) $(OPTIMISE) $(OPTIONS) $(REDIRECTS) -c $< -o $@
	@$(if $(REDIRECTS),tools/build/check_redirects.sh $@ $(REDIRECTS))
