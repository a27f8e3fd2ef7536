# Fuzzing: tests/host/fuzz/fuzz_NAME.c, each a libFuzzer target with ASan and UBSan over the unchanged sources.
#
#   in `make test-host`   FUZZ_RUNS inputs each, from the kept corpus and a fixed seed: the same ones every time
#   make fuzz             FUZZ_SECONDS each [ONLY=PART of a name]; what is new and small goes to build/fuzz/corpus
FUZZ := $(BUILD)/fuzz
FUZZ_RUNS    ?= 3000
FUZZ_RUNS_link := 200   # each makes a session first
FUZZ_RUNS_log  := 1000
FUZZ_RUNS_node := 100   # each begins a cluster
FUZZ_RUNS_disk := 260   # the corpus counts among them
FUZZ_RUNS_gpt  := 1000
FUZZ_RUNS_fs_rpc := 500
FUZZ_RUNS_sftp := 500
FUZZ_SECONDS ?= 600
FUZZ_NAMES := $(patsubst tests/host/fuzz/fuzz_%.c,%,$(wildcard tests/host/fuzz/fuzz_*.c))
FUZZ_SOURCES := tests/host/agent/host.c $(wildcard lib/agent/*.c lib/raft/src/*.c lib/tables/src/*.c lib/seal/src/*.c lib/link/src/*.c lib/sched/*/*.c) \
  $(wildcard lib/base/*.c) $(NODE_SOURCES) $(addprefix user/servers/logstore/,superblock.c groups.c scan.c) \
  $(addprefix kernel/cluster/,remote/remote_wire.c service/permissions.c) \
  $(addprefix user/lib/images/,erofs.c file.c) user/servers/images/dns/dns_message.c \
  user/servers/disks/gpt.c user/bin/mover/records.c user/bin/mover/data/changes.c user/bin/shoal/backup/backup_file.c \
  $(addprefix tests/host/,lib/base_assert.c node/lab.c node/disk.c)
FUZZ_CFLAGS = $(HOST_CFLAGS) -ffunction-sections $(UNOPTIMISED) \
  -Iabi/include $(foreach l,agent base wire raft tables seal link node sched,-Ilib/$(l)/include) -Iuser/servers/logstore -Ikernel/cluster -Ilib/node \
  $(IMAGES_INCLUDE) -Iuser/servers/images -Ikernel/include -Itests/host/include -Itests/host/node -I$(GEN) -I$(FUZZ) -isystem $(THIRD)/bearssl/src/inc
$(addprefix $(FUZZ)/obj/,tests/host/fuzz/fuzz_gpt.o tests/host/fuzz/fuzz_backup.o user/bin/shoal/backup/backup_file.o): \
  FUZZ_CFLAGS += -iquote user/servers/disks -iquote user/bin/shoal/backup -Iuser/lib/control/include -Iuser/lib/cli/include \
  -Iuser/sdk/include -Iuser/libos/include
$(FUZZ)/obj/tests/host/fuzz/fuzz_checkpoint.o: FUZZ_CFLAGS += -iquote user/bin/mover
# Their loops over whole disks and buffers run longer than they take to optimise.
$(patsubst %,$(FUZZ)/obj/%.o,user/servers/disks/gpt tests/host/fuzz/fuzz_gpt tests/host/fuzz/fuzz_disk): FUZZ_CFLAGS += -O1
FUZZ_OBJECTS := $(call sanitized_objects,$(FUZZ),$(FUZZ_SOURCES))
FUZZ_PROGRAMS := $(FUZZ_NAMES:%=$(FUZZ)/fuzz_%)

$(FUZZ)/obj/%.o: %.c tests/host/fuzz/rules.mk | $(IDL_STAMP) $(BUILD)/host/bearssl.a
	@$(MAKE_FOLDER)
	@$(COMPILE) $(FUZZ_CFLAGS) -fsanitize=fuzzer-no-link -c $< -o $@
$(FUZZ)/obj/tests/host/fuzz/fuzz_codecs.o: $(FUZZ)/codecs.h
$(FUZZ)/codecs.h: $(IDL_STAMP)
	@mkdir -p $(@D)
	@{ for name in $(IDL_NAMES); do echo "#include <idl/$${name}_codec.h>"; done; echo '#define CODECS \'; \
	  sed -n 's/^static inline err_t \([a-z0-9_]*\)_decode(.*/    CODEC(\1) \\/p' $(IDL_NAMES:%=$(GEN)/idl/%_codec.h); \
	  echo; } > $@
$(FUZZ)/libfuzzed.a: $(FUZZ_OBJECTS)
	@rm -f $@; ar rcs $@ $^
# The targets of /data link the file server's core, without the cluster service and the network.
FUZZ_FS := $(filter $(FUZZ)/fuzz_fs_%,$(FUZZ_PROGRAMS))
FUZZ_FS_OBJECTS := $(FUZZ)/obj/tests/host/fuzz/fs_host.o
$(FUZZ_FS_OBJECTS) $(FUZZ_FS:$(FUZZ)/%=$(FUZZ)/obj/tests/host/fuzz/%.o): FUZZ_CFLAGS += $(FS_INCLUDE) -fno-strict-aliasing
$(FUZZ_FS_OBJECTS) $(FUZZ_FS:$(FUZZ)/%=$(FUZZ)/obj/tests/host/fuzz/%.o): | $(THIRD)/xxhash/src.stamp
$(FUZZ_FS): $(FUZZ_FS_OBJECTS) $(FS_CORE:%.c=$(SANITIZED)/%.o)
$(FUZZ_FS): FUZZ_LIBRARIES := -lsqlite3 -Wl,--gc-sections
# The targets of remote access link its parsers and their libraries, without cryptography and the cluster.
FUZZ_HTTP_OBJECTS := $(patsubst %,$(FUZZ)/obj/%.o,tests/host/fuzz/fuzz_http user/lib/cli/json user/lib/cli/lines \
  $(addprefix $(ACCESS)/http/,routes exchange $(addprefix protocol/,conditions headers json_body proxies request response)))
FUZZ_SFTP_OBJECTS := $(patsubst %,$(FUZZ)/obj/%.o,tests/host/fuzz/fuzz_sftp $(addprefix $(ACCESS)/ssh/,sftp sftp_attributes sftp_extensions sftp_handles))
$(FUZZ_HTTP_OBJECTS) $(FUZZ_SFTP_OBJECTS): FUZZ_CFLAGS += -D_GNU_SOURCE -include tests/host/fuzz/bsd_strings.h -I$(ACCESS) \
  $(ACCESS_INCLUDE) $(CONTROL_INCLUDE) -Iuser/libos/include
$(FUZZ_HTTP_OBJECTS) $(FUZZ_SFTP_OBJECTS): | $(ACCESS_NEEDS)
$(FUZZ)/third/%.o: $(ACCESS_NEEDS) tests/host/fuzz/rules.mk
	@$(MAKE_FOLDER)
	@$(COMPILE) -O1 $(UNOPTIMISED) $(TEST_DEBUG_INFO) -w -fno-pie -ffunction-sections -fsanitize=address,fuzzer-no-link -D_GNU_SOURCE $(ACCESS_INCLUDE) \
	  -c $(THIRD)/$*.c -o $@
$(FUZZ)/fuzz_http: $(FUZZ_HTTP_OBJECTS) $(PARSERS_SANITIZED)
$(FUZZ)/fuzz_http: FUZZ_LIBRARIES = -Wl,--gc-sections \
  $(patsubst %,-Wl$(comma)--defsym=%=fuzz_handler,$(shell sed -n '/^handler /{s/^handler//; s/[,;]//g; p}' $(ACCESS)/http/http.h))
$(FUZZ)/fuzz_sftp: $(FUZZ_SFTP_OBJECTS) $(patsubst %,$(FUZZ)/third/libssh/src/src/%.o,buffer error log sftp sftp_common sftpserver string)
$(FUZZ)/fuzz_sftp: FUZZ_LIBRARIES := -Wl,--gc-sections,--wrap=sftp_get_client_message,--wrap=ssh_string_to_char
$(FUZZ)/fuzz_submit: $(FUZZ)/obj/$(ACCESS)/http/protocol/json_body.o $(PARSERS_SANITIZED)
FUZZ_UNPACK_OBJECTS := $(FUZZ)/obj/user/lib/images/unpack.o $(DEFLATE_SOURCES:$(THIRD)/%.c=$(FUZZ)/third/%.o)
$(FUZZ_UNPACK_OBJECTS): private COMPILE += $(DEFLATE_FLAGS)
$(FUZZ_UNPACK_OBJECTS): $(DEFLATE).stamp user/lib/images/include/images/file.h
$(FUZZ)/fuzz_image: $(FUZZ_UNPACK_OBJECTS)
# These link or include single files of programs, and supply what those call.
FUZZ_PARTS := $(addprefix $(FUZZ)/fuzz_,history job_log merge netlink passwd scsi strptime submit zone)
FUZZ_LOG_OBJECTS := $(patsubst %,$(FUZZ)/obj/%.o,tests/host/fuzz/file $(addprefix user/lib/control/logs/,logs log_attempts log_index log_print))
FUZZ_MERGE_OBJECTS := $(patsubst %,$(FUZZ)/obj/%.o,tests/host/offloads/oracle $(addprefix drivers/lib/net/,receiver tcp_frame))
FUZZ_PART_OBJECTS := $(FUZZ_LOG_OBJECTS) $(FUZZ_MERGE_OBJECTS) $(FUZZ)/obj/drivers/lib/block_identity.o \
  $(FUZZ_PARTS:$(FUZZ)/%=$(FUZZ)/obj/tests/host/fuzz/%.o)
$(FUZZ_PART_OBJECTS): FUZZ_CFLAGS += -D_GNU_SOURCE= -include tests/host/fuzz/bsd_strings.h -I$(ACCESS) $(ACCESS_INCLUDE) \
  $(CONTROL_INCLUDE) -Iuser/libos/include $(addprefix -iquote user/,lib/jobs lib/control bin libc linux) \
  -iquote drivers/lib -Idrivers/lib/include -idirafter user/libc/include
$(FUZZ_PART_OBJECTS): | $(ACCESS_NEEDS)
$(FUZZ)/fuzz_history $(FUZZ)/fuzz_passwd: $(FUZZ)/obj/tests/host/fuzz/file.o
$(FUZZ)/fuzz_job_log: $(FUZZ_LOG_OBJECTS) $(patsubst %,$(FUZZ)/obj/user/lib/cli/%.o,json lines)
$(FUZZ)/fuzz_merge: $(FUZZ_MERGE_OBJECTS)
$(FUZZ)/fuzz_scsi: $(FUZZ)/obj/drivers/lib/block_identity.o
$(FUZZ)/fuzz_zone: $(FUZZ)/obj/tests/host/fuzz/file.o $(patsubst %,$(FUZZ)/musl/%.o,__tz __month_to_secs __year_to_secs)
$(FUZZ)/musl/%.o: $(MUSL_TREE).stamp tests/host/fuzz/musl_zone.h
	@$(MAKE_FOLDER)
	@$(COMPILE) -O1 $(UNOPTIMISED) $(TEST_DEBUG_INFO) -w -fno-pie -fwrapv -fsanitize=address,fuzzer-no-link -include tests/host/fuzz/musl_zone.h \
	  -iquote $(MUSL_TREE)/internal -c $(MUSL_TREE)/time/$*.c -o $@
$(FUZZ_PARTS): FUZZ_LIBRARIES := -Wl,--gc-sections
# tests/host/nfs builds libnfs.
FUZZ_NFS_OBJECTS := $(patsubst %,$(FUZZ)/obj/%.o,tests/host/fuzz/fuzz_nfs $(NFS)/client/messages)
$(FUZZ_NFS_OBJECTS): FUZZ_CFLAGS += $(NFS_INCLUDE)
$(FUZZ_NFS_OBJECTS): | $(THIRD)/libnfs/src.stamp
$(FUZZ)/fuzz_nfs: $(FUZZ_NFS_OBJECTS) $(HOST_OUT)/nfs/libnfs/libnfs.a
# tests/host/net builds the network server.
$(FUZZ)/obj/tests/host/fuzz/fuzz_net.o: FUZZ_CFLAGS += $(NET_HOST_FLAGS)
$(FUZZ)/fuzz_net: $$(NET_HOST).a
$(FUZZ)/fuzz_net: FUZZ_LIBRARIES = $(NET_HOST_LDFLAGS)
$(FUZZ_PROGRAMS): $(FUZZ)/fuzz_%: $(FUZZ)/obj/tests/host/fuzz/fuzz_%.o $(FUZZ)/libfuzzed.a $(BUILD)/host/bearssl.a
	@$(CLANG) -no-pie -fsanitize=fuzzer,address,undefined $(call host_linker,$(FUZZ_LIBRARIES)) \
	  $(filter %.o,$^) $(filter %.a,$^) -lz $(FUZZ_LIBRARIES) -o $@
-include $(filter $(FUZZ)/obj/%,$(FUZZ_OBJECTS:.o=.d)) $(FUZZ_FS_OBJECTS:.o=.d) $(FUZZ_HTTP_OBJECTS:.o=.d) $(FUZZ_SFTP_OBJECTS:.o=.d) \
  $(FUZZ_PART_OBJECTS:.o=.d) $(FUZZ_NFS_OBJECTS:.o=.d) $(FUZZ_NAMES:%=$(FUZZ)/obj/tests/host/fuzz/fuzz_%.d)
.SECONDARY: $(FUZZ_NAMES:%=$(FUZZ)/obj/tests/host/fuzz/fuzz_%.o)

ifeq ($(AREA),)
HOST_TESTS += $(foreach n,$(FUZZ_NAMES),tools/check/fuzz.sh,$(FUZZ)/fuzz_$(n),runs,$(strip $(or $(FUZZ_RUNS_$(n)),$(FUZZ_RUNS))))
endif
# Long runs use programs of their own: optimised, and with all of libFuzzer's instrumentation.
FUZZ_LONG := $(foreach n,$(FUZZ_NAMES),$(if $(findstring $(or $(ONLY),$(n)),$(n)),$(FUZZ)/long/fuzz_$(n)))
.PHONY: fuzz
fuzz:
	@$(if $(strip $(FUZZ_LONG)),,$(error no fuzz target matches ONLY=$(ONLY)))
	@tools/build/build.sh $(MAKE) FUZZ=$(FUZZ)/long HOST_OUT=$(FUZZ)/long/host FUZZ_COVERAGE=-fsanitize=fuzzer-no-link UNOPTIMISED= $(FUZZ_LONG)
	@failed=; for program in $(FUZZ_LONG); do \
	  basename $$program; tools/check/fuzz.sh $$program seconds $(FUZZ_SECONDS) || failed=yes; done; [ -z "$$failed" ]
