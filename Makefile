# Shoal. `make help` lists the targets. General rules are in tools/mk, and each component's are in its own rules.mk.
.DEFAULT_GOAL := help
include $(addprefix tools/mk/,config.mk compile.mk third_party.mk archive.mk program.mk bearssl.mk)

# A component may use the variables of those before it.
COMPONENTS := abi lib/* boot kernel user/libos user/libc user/lib/* drivers net user/servers/* user/ports/* user/* tests/* tools/*
first_of_each = $(if $(1),$(firstword $(1)) $(call first_of_each,$(filter-out $(firstword $(1)),$(1))))
include $(call first_of_each,$(foreach folder,$(COMPONENTS),$(sort $(wildcard $(folder)/rules.mk))))

include $(addprefix tools/mk/,image.mk setup.mk run.mk test.mk dist.mk)

# A dependency file shows neither a change of flags nor a new header that hides another.
$(patsubst %.d,%.o,$(filter %.d,$(MAKEFILE_LIST))): $(FLAGS)

.PHONY: help
help:
	@echo 'make run        set up, build, boot three QEMU nodes and open the cluster shell  (N= BOOT= MEM= SMP= FRESH=1)'
	@echo 'make pxe-serve  boot real machines into a cluster  (IFACE= UPLINK= CONF= DEBIAN_FIRMWARE=1)'
	@echo 'make build      build everything'
	@echo 'make build-times  the CPU time of a build with empty caches, by component  (GOALS=)'
	@echo 'make sdk        build/sdk: a compiler, headers and libraries for your programs'
	@echo 'make ports      build third-party programs with the SDK  (PORTS=)'
	@echo 'make dist       a release tarball with its sources  (UNFIXED=1); make install PREFIX=DIR installs the same files'
	@echo 'make test       set up and run the tests  (parts: test-host test-sim test-guest test-system)'
	@echo '                also: test-quick test-upgrade test-machines test-bare'
	@echo 'make test-changed  the tests of the paths that differ from a commit  (SINCE= LIST=1 AGAIN=1)'
	@echo 'make test-long  the other tests, by subject  (SUBJECT= LIST=1 AGAIN=1)'
	@echo '$(SUBJECTS)' | fmt -w 100 | sed 's/^/                /'
	@echo 'make test-release  the subjects that a release needs; test-rotation runs others  (SUBJECT= COUNT= LIST=1 AGAIN=1)'
	@echo 'make check      format, lint, types, static analysis, ABI and manual; make format fixes what it can'
	@echo 'make sim        more simulator seeds  (SEEDS= SEED=); also: sim-link sim-fs sim-undo sim-steps explore'
	@echo 'make mutants    check that the simulator finds each mutant  (ONLY=); also: mutants-link mutants-fs mutants-undo mutants-jobs mutants-steps'
	@echo 'make nemesis    inject faults into live QEMU clusters  (SECONDS= SEED=)'
	@echo 'make fuzz       run the fuzz targets  (FUZZ_SECONDS= ONLY=); make coverage measures branch coverage'
	@echo 'make bench      measure, and fail on a regression; make bench-peers compares with Linux'
	@echo 'make debug      boot one node with gdb attached'
	@echo 'make raftd-host the Raft core behind a line protocol, for verification tools'
	@echo 'make clean      remove what was built; clean-all also removes fetched sources'
