# Compilers, flags and folders that every part shares.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DELETE_ON_ERROR:
.SECONDEXPANSION:
MAKEFLAGS += --no-builtin-rules --no-builtin-variables

BUILD := build
THIRD := $(BUILD)/third_party
GEN   := $(BUILD)/gen
USER  := $(BUILD)/user
IMAGE := $(BUILD)/shoal.img
TESTING := $(BUILD)/testing
PYTHON := /usr/bin/python3

include tools/build/versions
export PATH := $(LLVM_FOLDER):$(subst $(LLVM_FOLDER):,,$(PATH))
CLANG := clang
LLD   := ld.lld
# Asked once, when it is first needed: before `make setup` there may be no compiler.
CLANG_INCLUDE = $(eval CLANG_INCLUDE := $$(shell $(LLVM_FOLDER)/$(CLANG) -print-resource-dir)/include)$(CLANG_INCLUDE)

# Shoal's own code is C23. The code of others keeps an earlier standard, and so do the programs that users build with the SDK.
STANDARD       := -std=gnu23
OLDER_STANDARD := -std=gnu11

WARN := -Wall -Wextra -Werror -Wno-unused-parameter -Wmissing-prototypes -Wstrict-prototypes -Wvla -Wundef

# The kernel, and each server and driver with its libraries, are optimised as a whole when they are linked: an emulator pays for
# each call from file to file anew after a switch of address spaces (docs/reference/performance.md). What did not change comes from the cache.
WHOLE := -flto=thin
WHOLE_LDFLAGS := --thinlto-cache-dir=$(BUILD)/lto --thinlto-cache-policy=cache_size_bytes=200m:prune_interval=0s --disable-verify

# The kernel, and lib/ as it is linked into the kernel: no FPU registers, no red zone, top 2 GiB of the address space.
KERNEL_CFLAGS = --target=x86_64-unknown-none-elf -std=c23 -ffreestanding -nostdinc -isystem $(CLANG_INCLUDE) -O2 -g $(WHOLE) \
  -fno-pic -fno-pie -mcmodel=kernel -mno-red-zone -mgeneral-regs-only -fno-stack-protector \
  -fno-asynchronous-unwind-tables -fno-unwind-tables -fno-strict-aliasing -fno-common -fno-omit-frame-pointer \
  -ffunction-sections -fdata-sections $(WARN)

# Programs, servers, drivers, and lib/ as it is linked into them. Static, non-PIC, below 2 GiB.
USER_CFLAGS = --target=x86_64-unknown-none-elf $(STANDARD) -nostdlibinc -O2 -g -fno-pic -fno-pie -mno-red-zone \
  -fno-stack-protector -fno-asynchronous-unwind-tables -fno-strict-aliasing -fno-common -fno-omit-frame-pointer \
  -ffunction-sections -fdata-sections -D__shoal__=1

# Host tests and simulators only report places, and compile faster without a description of their variables. For gdb, write -g.
TEST_DEBUG_INFO := -gline-tables-only

# Tests on the host: the same sources, sanitizers on. At a fixed address: where the host spreads addresses over 32 bits,
# one position-independent program in four would land in the sanitizer's own heap and crash before main().
HOST_CFLAGS = $(STANDARD) -O1 $(TEST_DEBUG_INFO) -fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer \
  -fno-pie -no-pie -Wno-unused-command-line-argument $(WARN)

NODE_SOURCES := $(wildcard lib/node/*.c lib/node/*/*.c)

.PHONY: build clean clean-all
build: ; @true
clean:
	@find $(BUILD) -mindepth 1 -maxdepth 1 ! -name third_party -exec rm -rf {} + 2>/dev/null || true
clean-all: clean
	@rm -rf $(BUILD)
