# bin/access: the SSH and HTTPS servers and the command that manages their credentials. They are one executable so that the
# image holds the cryptography once. The libraries are configured by the files in user/servers/access/port.
ACCESS := user/servers/access
ACCESS_OUT := $(USER)/access
OPENSSL := $(BUILD)/openssl
ACCESS_PACKAGES := libssh openssl
ACCESS_NEEDS := $(OPENSSL).stamp $(ACCESS_PACKAGES:%=$(THIRD)/%/src.stamp) $(ACCESS_OUT)/libssh/libssh_version.h
ACCESS_INCLUDE := -I$(ACCESS)/port -DWITH_SERVER=1 -isystem $(ACCESS_OUT) -isystem $(OPENSSL)/include \
  $(patsubst %,-isystem $(THIRD)/%,libssh/src/include openssl/src/include)

$(eval $(call THIRD_PARTY_BUILD,$(OPENSSL),$(ACCESS)/port/openssl/configure.sh,openssl,$(ACCESS)/port/openssl/select_algorithms.pl,$(CLANG)))
$(eval $(call THIRD_PARTY_ARCHIVES,openssl,$(ACCESS)/port/openssl/archive.sh,openssl,\
  $(OPENSSL).stamp $(ACCESS)/port/openssl/sources.txt,openssl.a,))

$(ACCESS_OUT)/libssh/libssh_version.h: $(THIRD)/libssh/src.stamp
	@mkdir -p $(@D)
	@IFS='_.-' read -r _ major minor patch _ <$(THIRD)/libssh/version; \
	  sed "s/@libssh_VERSION_MAJOR@/$$major/; s/@libssh_VERSION_MINOR@/$$minor/; s/@libssh_VERSION_PATCH@/$$patch/" \
	  $(THIRD)/libssh/src/include/libssh/libssh_version.h.cmake >$@

$(eval $(call THIRD_PARTY_ARCHIVES,access,$(ACCESS)/port/archive.sh,$(ACCESS_PACKAGES),\
  $(OPENSSL).stamp $(ACCESS_OUT)/libssh/libssh_version.h $(ACCESS)/port/config.h,libraries.a,$(ACCESS_INCLUDE)))

include $(ACCESS)/http/protocol/parsers.mk

# The mail sender is linked into this executable too, since it needs OpenSSL and the stored credentials.
MAIL_SENDER := user/servers/mail
ACCESS_SOURCES := $(wildcard $(ACCESS)/*.c $(ACCESS)/*/*.c $(ACCESS)/http/*/*.c $(MAIL_SENDER)/*.c)
$(eval $(call C_PROGRAM,bin/access,$(ACCESS_SOURCES) $(MOUNTS_SOURCES),-D_GNU_SOURCE -I$(ACCESS) -I$(MAIL_SENDER)/include $(ACCESS_INCLUDE) \
  $(CONTROL_INCLUDE) $(MOUNTS_INCLUDE),$(ARCHIVES)/access/libraries.a $(ARCHIVES)/openssl/openssl.a $(PARSERS_ARCHIVE) $(CONTROL_LIBS)))
$(ACCESS_SOURCES:%.c=$(USER)/programs/bin/access.dir/%.o): | $(ACCESS_NEEDS)

$(call manifests,$(ACCESS))

# The dashboard and the API description. The plotting library comes from Debian's libjs-dygraphs.
DYGRAPHS ?= /usr/share/javascript/dygraphs/dygraph.min.js
$(BUILD)/root/share/web/dygraph.js.gz: $(DYGRAPHS)
	@mkdir -p $(@D)
	@gzip -9n <$< >$@
$(BUILD)/root/share/web/%: $(ACCESS)/web/%
	@install -D -m 644 $< $@
ROOT_FILES += $(addprefix $(BUILD)/root/share/web/,dygraph.js.gz $(notdir $(wildcard $(ACCESS)/web/*)))
