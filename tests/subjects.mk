# The subjects of `make test-long`, and the tests that `make test-changed` runs for a path.
SYSTEM_FILES := $(wildcard tests/system/*/test_*.py)
system_files = $(foreach name,$(1),$(or $(filter %/test_$(name).py,$(SYSTEM_FILES)),$(error no system test file test_$(name).py)))
system_entries = $(addprefix pytest:,$(call system_files,$(1)))

# Each folder of tests/system is a subject, and takes at most 15 minutes on two cores.
SYSTEM_SUBJECTS := $(sort $(patsubst tests/system/%/,%,$(dir $(SYSTEM_FILES))))
$(foreach subject,$(SYSTEM_SUBJECTS),\
  $(eval LONG_TESTS_$(subject) += $(addprefix pytest:,$(filter tests/system/$(subject)/%,$(SYSTEM_FILES)))))
# The gate's tests of the cluster, jobs and files, and those of MPI, on nodes with high numbers.
numbered = $(addsuffix $(comma)--numbers=$(1)$(3),$(call system_entries,$(2)))
LONG_TESTS_many-nodes += $(call numbered,1:65:256:1000,fences slurm permissions quotas,$(comma)-m$(comma)gate) \
  $(call numbered,1:256:1000,joined jobs changes,$(comma)-m$(comma)gate) \
  $(call numbered,1:65:1000,data snapshots write_errors,$(comma)-m$(comma)gate) $(call numbered,1:65:1000,mpi)
LONG_TESTS_network += tests/lwip/unit_tests.sh
LONG_TESTS_posix += $(patsubst %,pytest:tests/conformance/test_conformance.py$(comma)-k$(comma)%,posix stress)
$(foreach n,1 2 3 4,$(foreach half,a b,$(eval LONG_TESTS_cpython-$(n) += pytest:tests/conformance/test_cpython.py,-k,part$(n)$(half))))

SUBJECTS := $(sort $(patsubst LONG_TESTS_%,%,$(filter LONG_TESTS_%,$(.VARIABLES))))

# Further subjects, which are goals of make, and the entries that stand for their tests.
MUTANT_GOALS := mutants $(addprefix mutants-,link fs undo jobs steps)
GOAL_TESTS_upgrade  := tests/upgrade
GOAL_TESTS_machines := tools/shoalmachines
$(foreach goal,$(MUTANT_GOALS),$(eval GOAL_TESTS_$(goal) := $(BUILD)/sim tests/sim tests/host/fs_server tools/check/mutants.py))

# A release needs these subjects, and the others rotate. With 15 minutes for each, at most 16 fit into four hours.
RELEASE_SUBJECTS := access backup boot cluster encryption faults images jobs moves mpi operations pxe releases slurm storage upgrade
$(if $(word 17,$(RELEASE_SUBJECTS)),$(error RELEASE_SUBJECTS has more than 16 subjects))

# PATH,...=TESTS,...: the first row with a matching path counts. Each of TESTS is one of these:
#
#     a subject
#     host, sim, guest or system   a part of `make test`
#     test                         all of `make test`
#     host/AREA                    the tests in tests/host/AREA
#     units                        the host tests in C, with the fuzz targets and the kernel's test for data races
#
# Before the table, a host or system test in Python selects itself, and another file in tests/host selects its area.
# A Python module of tests/system also selects the test files that import it, directly or through other modules.
# Every file outside tests/ needs a row, and `make check` fails without one. So write no row for all of lib, tools, user/bin,
# user/lib or user/servers: it would hide a new component.
TESTS_BY_PATH := \
  docs/guide/recipes.md=recipes \
  docs/guide/laptop.md,docs/operations/site-accounts.md,docs/operations/mounts.md=site \
  docs/guide/debugging.md=debugging \
  README.md,docs/guide/%,docs/programming/%=manual \
  %.md,docs/%,LICENSE,.clang-format,.clang-format-ignore,.clang-tidy,.editorconfig,.gitignore=

# What every component depends on.
TESTS_BY_PATH += \
  abi/%,lib/base/%=test,releases \
  user/libos/%,user/lib/plain/%=test,programs \
  Makefile,linker.ld,pytest.ini,tools/mk/%,user/bin/rules.mk=test,tools

# The loader, the kernel and the cluster's log.
TESTS_BY_PATH += \
  boot/%=host,boot,pxe \
  kernel/cluster/rings.c=units,sim,cluster,operations,many-nodes,releases,faults \
  lib/raft/%,lib/node/%,lib/tables/%,kernel/cluster/%,user/servers/logstore/%=units,sim,cluster,operations,many-nodes,releases \
  lib/link/%,lib/seal/%,lib/wire/%,net/peer/%=units,sim,faults \
  kernel/arch/x86_64/time/%,kernel/arch/x86_64/interrupts/%=units,guest,boot,kernel,kvm \
  kernel/arch/x86_64/memory/%=units,host/tlb,guest,boot,kernel,paging \
  kernel/arch/x86_64/devices/%=units,host/pci,host/pci_reset,guest,boot,kernel,hardware \
  kernel/init/%,kernel/debug/%,kernel/arch/%=units,guest,boot,kernel \
  kernel/mm/%=units,guest,kernel,paging \
  kernel/%=units,guest,kernel

# Drivers and the network.
TESTS_BY_PATH += \
  drivers/linux/%=linux-drivers \
  drivers/firmware.mk=host,linux-drivers \
  drivers/example/%=hardware,manual \
  drivers/lib/%,drivers/e1000/%,drivers/virtio_net/%,drivers/pvscsi/%=units,hardware,network \
  user/servers/disks/%,user/lib/xts/%,user/bin/hw/disk.c=units,hardware,encryption \
  drivers/%,user/bin/hw/%,tools/shoalmachines/%=units,hardware \
  user/bin/nodebench.c=storage \
  net/server/interface/floating.%=units,network,site \
  net/server/bond/%,net/server/interface/%=units,network,bonds \
  net/server/checkpoints/%=units,network,moves,members \
  net/server/members/%=units,members,members-mpi,lammps \
  net/%,tools/patches/lwip/%,tools/build/lwip.sh=units,network \
  user/bin/blast.c,user/bin/ifconfig.c,user/bin/nc.c,user/bin/ping.c=network,hardware

# Jobs.
TESTS_BY_PATH += \
  lib/sched/moves/%,user/servers/jobs/runner/moves/%=units,sim,jobs,slurm,moves,checkpoints,members,linux-moves,releases \
  lib/sched/%,user/servers/jobs/%,user/lib/jobs/%=units,host/cli,sim,jobs,slurm,releases \
  user/lib/slurm/%=units,host/cli,sim,jobs,slurm,workflows,releases \
  user/bin/shoal/slurm/%=host/cli,host/large_job,slurm,workflows \
  user/bin/shoal/jobs/%=host/cli,system,jobs,slurm,moves,images,debugging \
  user/lib/control/jobs/%,user/lib/control/logs/%,user/lib/control/submit/%=units,jobs,slurm,access \
  user/bin/mover/nfs/%=site \
  user/bin/mover/%=units,sim,moves,checkpoints,members,members-mpi,linux-moves,releases \
  lib/agent/%,user/bin/shoal/steps/%=units,sim,slurm,mpi,mpi-moves,full-nodes \
  user/bin/mpi/%,user/lib/mpi/%=units,mpi,mpi-debian-13

# Files and images.
TESTS_BY_PATH += \
  user/servers/fs/journal/%=units,sim,storage,paging,checkpoints,releases \
  user/servers/fs/snapshots/%,user/servers/fs/files/history/%=units,sim,storage,paging,backup,releases \
  user/servers/fs/files/%=units,sim,storage,paging,parallel-io,parallel-io-2,releases \
  user/lib/mounts/%,user/servers/names/paths/net.c,user/libc/files/paths/site_paths.c,user/servers/images/layers/site_paths.c,user/servers/names/paths/site_paths.c,user/bin/fs/mount.c=units,site \
  lib/hashring/%,user/servers/fs/store/%=units,sim,simulators,storage,paging,releases \
  lib/paxos/%,user/servers/fs/%,user/bin/fs/%,user/ports/sqlite3/%=units,sim,storage,paging,releases \
  user/servers/nfs/%,user/servers/node/nfs_locks.c,tools/patches/libnfs/%=units,site \
  user/lib/pager/%=units,storage,paging,images \
  user/lib/vfs/%,user/lib/layout/%=test,programs,storage,images,site \
  user/servers/names/%=test,programs,paging,linux \
  user/lib/control/images/%=host,images,image-build,access \
  user/servers/images/%,user/lib/images/%,user/bin/image/%,tools/shoalimages/%=host,images,image-build \
  user/ports/erofs-utils/%,tools/patches/erofs-utils/%=ports,images,image-build \
  user/bin/shoal/backup/%=host/cli,backup,operations,releases \
  user/bin/tar/%,user/lib/tar/%,user/ports/libarchive/%,tools/patches/libarchive/%=backup,releases

# Access to a cluster, and its operation.
TESTS_BY_PATH += \
  user/servers/access/import/%=host,site \
  user/servers/mail/%=units,site \
  user/servers/access/%,user/bin/login/%=units,access \
  user/servers/node/%=units,operations,cluster \
  user/servers/supervisor/%,user/servers/console/%,user/lib/bundle/%=test,boot,programs \
  user/bin/shoal/coordination/%=host/cli,system,cluster,operations \
  user/bin/shoal/membership/encrypt.c=encryption \
  user/bin/shoal/membership/%=host/cli,host/commands,system,cluster,operations,many-nodes,storage,releases \
  user/bin/shoal/nodes/%=host/cli,host/commands,system,cluster,operations,many-nodes,programs \
  user/lib/control/%=test,cluster,operations,access \
  user/bin/shoal/%,user/lib/cli/%=test,cluster,jobs,slurm \
  user/share/help/%=host/cli,programs,manual \
  user/share/%=guest,manual \
  user/servers/address/%=host/address,site \
  tools/shoalpxe/gateway/%=site \
  tools/shoalpxe/%,tools/pxe%,user/servers/announce/%=host,tools,pxe,site

# Programs.
TESTS_BY_PATH += \
  user/bin/stack/%,user/lib/stopped/%,user/lib/stacks/%,user/ports/elfutils/%=units,debugging \
  user/linux/net/netlink.c=units,linux,images,mpi-debian-13 \
  user/linux/%,user/bin/trace.c=units,linux,debugging,valgrind \
  user/servers/process/debugging/%=units,guest,programs,debugging \
  user/libc/files/%=units,guest,programs,images \
  user/libc/%,tools/patches/musl/%,tools/patches/newlib/%=units,guest,programs \
  user/bin/core/%,user/bin/loader.c,user/sdk/%,user/shell/%,user/servers/process/%=units,guest,programs \
  user/ports/busybox/%,tools/patches/busybox/%=guest,system,ports \
  user/ports/%=guest,ports

# Tools of the host, and programs that serve tests and benchmarks.
TESTS_BY_PATH += \
  tools/shoalsources/%=host,tools,boot \
  tools/build/release.py=host,boot,pxe \
  tools/build/%=test,tools \
  tools/cluster,tools/shoalcluster/%,tools/mkdisk.sh=test,boot \
  tools/debug.py,tools/shoal_gdb.py=boot \
  tools/nemesis,tools/shoalnemesis/%,tools/history.py,tests/guest/load/%=host/history,faults \
  tools/linear/%=host,sim,faults \
  tools/shoalbench/neighbour.py=host,site \
  tools/bench.py,tools/shoalbench/size/%,user/bin/bench/%=host,boot \
  tools/patches/posixtestsuite/%=posix \
  .ci/%,tools/check/%,tools/testing/%,tools/shoalbench/%,tools/raft/%=host,tools

# Files of the tests. Those that several subjects use come before the rows of the subjects' folders.
TESTS_BY_PATH += \
  tests/system/programs/linux/%=linux,releases \
  tests/system/storage/database.sh=storage,linux,backup \
  tests/system/mpi/mpi_world.c=mpi,mpi-debian-13,debugging,parallel-io \
  tests/system/support/mpi_images.py=mpi,mpi-moves,members-mpi,lammps,mpi-debian-13,debugging,parallel-io,parallel-io-2 \
  tests/system/support/io_%,tests/system/support/sleep_when_idle.c,tests/system/support/swmr.sh,tests/system/support/hold_swmr_close.c=parallel-io,parallel-io-2 \
  tests/system/support/science_%=science,science-2 \
  tests/system/support/apt_mirror.py=image-build,site \
  tests/system/support/rack.py=host,pxe,site \
  tests/system/support/bond_rack.py=bonds \
  $(foreach subject,$(SYSTEM_SUBJECTS),tests/system/$(subject)/%=$(subject)) \
  tests/linux_drivers/%=linux-drivers \
  tests/lwip/%=units,network \
  tests/subjects.mk,tests/host/%=host,tools \
  tests/bench/native/%=units \
  tests/sim/%=sim,simulators,tools \
  tests/guest/kernel/%=guest \
  tests/guest/test_process/%=host/process,guest,programs \
  tests/conformance/%=host,tools,posix,cpython-1 \
  tests/upgrade/%=releases

TESTS_units = $(filter-out pytest:%,$(HOST_TESTS)) pytest:tests/host/sharers/test_sharers.py
TESTS_test = $(foreach part,$(TEST_PARTS),$(TESTS_$(part)))

column = $(subst $(comma), ,$(word $(1),$(subst =, ,$(2))))
# The table with one path in each row.
PATH_ROWS := $(foreach row,$(TESTS_BY_PATH),$(addsuffix =$(word 2,$(subst =, ,$(row))),$(call column,1,$(row))))
PATH_PATTERNS := $(foreach row,$(PATH_ROWS),$(call column,1,$(row)))
pattern_of = $(firstword $(foreach pattern,$(PATH_PATTERNS),$(if $(filter $(pattern),$(1)),$(pattern))))
names_of_pattern = $(call column,2,$(firstword $(filter $(subst %,\%,$(1))=%,$(PATH_ROWS))))
names_of_path = $(if $(call pattern_of,$(1)),$(call names_of_pattern,$(call pattern_of,$(1))),test)
tests_of_area = $(filter $(HOST_OUT)/$(1)/% pytest:tests/host/$(1)/%,$(HOST_TESTS) $(LONG_TESTS_tools))
tests_named = $(or $(TESTS_$(1)),$(LONG_TESTS_$(1)),$(if $(filter host/%,$(1)),$(call tests_of_area,$(1:host/%=%))),\
  $(error TESTS_BY_PATH names $(1), which has no tests))
own_tests = $(or $(filter pytest:$(1),$(SYSTEM_FILES:%=pytest:%) $(HOST_TESTS) $(LONG_TESTS_tools)),\
  $(if $(filter tests/host/%,$(1)),$(call tests_of_area,$(word 3,$(subst /, ,$(1))))))
importers = $(shell grep -lwE $(foreach module,$(1),-e '^ *(from|import) $(basename $(notdir $(module)))') tests/system/*/*.py)
# $(1) modules whose importers are still to be found, $(2) those that are done.
with_importers = $(if $(1),$(call with_importers,$(filter-out $(1) $(2),$(call importers,$(1))),$(1) $(2)),$(2))
importing_tests = $(addprefix pytest:,$(filter $(SYSTEM_FILES),$(call with_importers,$(filter tests/system/%.py,$(1)))))
# A file that runs whole does not also run for its `gate` tests.
without_repeats = $(filter-out $(addsuffix $(comma)-m$(comma)gate,$(1)),$(sort $(1)))
tests_of_paths = $(call without_repeats,$(foreach path,$(1),$(call own_tests,$(path))) $(call importing_tests,$(1)) \
  $(foreach name,$(sort $(foreach path,$(1),$(if $(call own_tests,$(path)),,$(call names_of_path,$(path))))),\
    $(call tests_named,$(name))))

# For tools/check/subjects.py. Prints the patterns of the table, and then each path of the standard input with the pattern that
# counts for it. Fails if a row names tests that do not exist.
.PHONY: match-paths
match-paths:
	@: $(foreach name,$(sort $(foreach row,$(TESTS_BY_PATH),$(call column,2,$(row)))),$(if $(call tests_named,$(name)),))
	@: $(info $(PATH_PATTERNS))$(foreach path,$(file </dev/stdin),$(info $(path) $(call pattern_of,$(path))))

# For tools/testing/source_hash.py. Prints the compiler, the table, and then each subject with its entries.
.PHONY: describe-subjects
describe-subjects:
	@: $(info $(CLANG))$(info $(PATH_ROWS))$(foreach name,$(SUBJECTS) upgrade machines $(MUTANT_GOALS),\
	  $(info $(name) $(LONG_TESTS_$(name)) $(GOAL_TESTS_$(name))))
