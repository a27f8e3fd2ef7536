# $(COMPILE) compiles one file through ccache, and writes its dependencies (docs/internals/build.md). CCACHE= turns ccache off.
export CCACHE_DIR := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/shoal/ccache
export CCACHE_MAXSIZE ?= 2G
export CCACHE_TEMPDIR := $(abspath $(BUILD))/ccache-tmp
# Objects name their sources relative to the top of the tree, so they are the same in each checkout.
export CCACHE_NOHASHDIR := 1
# A miss runs no separate preprocessor. ccache then knows only the headers in the dependency file, so -MMD is not enough.
export CCACHE_DEPEND := 1
# No dependency file shows that a new header hides another. So every key lists HIDING_HEADERS: those in folders that replace
# third-party ones, and public headers that are spelled like another. NAMESAKES are the private headers that share their name with
# another of ours. They count only for the files that can find them (tools/build/ccache.sh).
LIBC_HEADERS := $(sort $(shell find user/libc/include user/libc/newlib -name '*.h' ! -path '*/shoal/*'))
OWN_FILES := $(sort $(shell find abi boot drivers kernel lib net tests tools user -name '*.[chS]' -o -name '*.mk'))
OWN_HEADERS := $(filter-out drivers/linux/%,$(filter %.h,$(OWN_FILES)))
SPELLED_ALIKE := $(sort $(shell printf '%s\n' $(OWN_HEADERS) | awk \
  '{ name = $$0; if (!sub(/.*\/include\//, "", name)) sub(/.*\//, "", name) } \
   name in seen { print $$0, seen[name] } { seen[name] = $$0 }'))
headers_in = $(foreach header,$(2),$(if $(filter $(1),$(subst /, ,$(header))),$(header)))
HIDING_HEADERS := $(sort $(LIBC_HEADERS) $(call headers_in,fake port ports freestanding plain,$(OWN_HEADERS)) \
  $(call headers_in,include,$(SPELLED_ALIKE)))
export CCACHE_NAMESPACE := $(firstword $(shell cksum <<<'$(HIDING_HEADERS)'))
export NAMESAKES := $(filter-out $(HIDING_HEADERS),$(SPELLED_ALIKE))

# Objects depend on this file, which changes with the flags and with the names of those headers. It holds the text of the rules,
# so a change of branches and back rebuilds nothing.
FLAGS := $(BUILD)/flags
RULES_WITHOUT_FLAGS := tests/subjects.mk $(addprefix tools/mk/,dist.mk image.mk run.mk setup.mk test.mk)
FLAGS_FROM := $(filter-out $(RULES_WITHOUT_FLAGS),$(filter %.mk,$(OWN_FILES)))
FLAGS_PRINT := cat $(FLAGS_FROM) - <<<'$(HIDING_HEADERS) $(NAMESAKES)'
FLAGS_WRITE := mkdir -p $(BUILD) && $(FLAGS_PRINT) >$(FLAGS).$$$$.new && mv $(FLAGS).$$$$.new $(FLAGS)

# A removed source makes nothing newer, so its code would stay in programs and archives. It therefore renews $(FLAGS) too.
OWN_SOURCES := $(filter %.c %.S,$(OWN_FILES))
EARLIER_SOURCES := $(strip $(file <$(BUILD)/sources.list))
ifneq ($(EARLIER_SOURCES),$(OWN_SOURCES))
$(shell mkdir -p $(BUILD) $(if $(filter-out $(OWN_SOURCES),$(EARLIER_SOURCES)),&& rm -f $(FLAGS)))
$(file >$(BUILD)/sources.list,$(OWN_SOURCES))
endif
$(shell $(FLAGS_PRINT) | cmp -s - $(FLAGS) || { $(FLAGS_WRITE); })
$(FLAGS): ; @$(FLAGS_WRITE)

CCACHE := tools/build/ccache.sh
# The few files that encode or decode a message themselves include <idl/NAME_codec.h>.
COMPILE = $(CCACHE) $(CLANG) -fdebug-compilation-dir=. -MD -MP -DIDL_WITHOUT_CODECS
# Creates the target's folder, and starts no process if that exists.
MAKE_FOLDER = $(if $(realpath $(@D)),,mkdir -p $(@D))

# Links depend on this. tools/mk/image.mk stores the folder in the cache.
LINK_CACHE := $(BUILD)/lto/.key
$(LINK_CACHE):
	@tools/build/link_cache.sh restore $(@D)

# These goals use every CPU unless -j says otherwise. Goals that install packages first call tools/build/build.sh.
BUILD_GOALS := build product image kernel sdk ports raftd-host test-needs system-needs lint-needs $(BUILD)/%
BUILD_AND_RUN_GOALS := sim sim-% mutants mutants-% explore coverage test-machines
SERIAL_GOALS := $(filter-out $(BUILD_GOALS) $(if $(word 2,$(MAKECMDGOALS)),,$(BUILD_AND_RUN_GOALS)),$(MAKECMDGOALS))
ifeq ($(SERIAL_GOALS)$(filter -j%,$(MAKEFLAGS) $(shell echo "$${MAKEFLAGS-}")),)
MAKEFLAGS += -j$(shell nproc)
endif
