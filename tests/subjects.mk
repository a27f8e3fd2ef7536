# The subjects of `make test-long`, and the tests that `make test-changed` runs for a path.
SYSTEM_FILES := $(wildcard tests/system/*/test_*.py)
system_files = $(foreach name,$(1),$(or $(filter %/test_$(name).py,$(SYSTEM_FILES)),$(error no system test file test_$(name).py)))
system_entries = $(addprefix pytest:,$(call system_files,$(1)))

# Each folder of tests/system is a subject, and takes at most 15 minutes on two cores.
$(foreach file,$(SYSTEM_FILES),$(eval LONG_TESTS_$(word 3,$(subst /, ,$(file))) += pytest:$(file)))
LONG_TESTS_network += tests/lwip/unit_tests.sh
LONG_TESTS_posix += $(patsubst %,pytest:tests/conformance/test_conformance.py$(comma)-k$(comma)%,posix stress)
$(foreach n,1 2 3 4,$(foreach half,a b,$(eval LONG_TESTS_cpython-$(n) += pytest:tests/conformance/test_cpython.py,-k,part$(n)$(half))))

SUBJECTS := $(sort $(patsubst LONG_TESTS_%,%,$(filter LONG_TESTS_%,$(.VARIABLES))))

# PATH,...=TESTS,...: the first row with a matching path counts. TESTS are subjects, parts of `make test`, or `units`, the host
# tests in C with the fuzz targets. Before the table, a host or system test in Python selects itself, and another file in
# tests/host selects its area.
TESTS_BY_PATH := \
  docs/guide/recipes.md=recipes \
  docs/guide/debugging.md=debugging \
  README.md,docs/guide/%,docs/programming/%=manual \
  %.md,docs/%,LICENSE= \
  lib/raft/%,lib/node/%,lib/tables/%,kernel/cluster/%,user/servers/logstore/%=units,sim,cluster,releases \
  lib/link/%,lib/seal/%,lib/wire/%,net/peer/%,tests/system/faults/%=units,sim,faults \
  tests/system/kvm/%=kvm \
  kernel/arch/x86_64/time/%,kernel/arch/x86_64/interrupts/%=units,guest,boot,kernel,kvm \
  kernel/init/%,kernel/arch/%=units,guest,boot,kernel \
  kernel/%=units,guest,kernel \
  boot/%,tests/system/boot/%=host,boot,pxe \
  drivers/linux/%,tests/linux_drivers/%=linux-drivers \
  drivers/dpdk/%,tests/dpdk/%=dpdk \
  drivers/%,user/servers/disks/%,user/bin/hw/%,tools/shoalmachines/%=units,hardware \
  net/%,tools/patches/lwip/%,tests/lwip/%=units,network \
  lib/sched/%,user/servers/jobs/%,user/lib/jobs/%,user/lib/slurm/%=units,sim,jobs,slurm,releases \
  user/bin/mover/%=units,sim,moves,checkpoints,releases \
  lib/paxos/%,lib/hashring/%,user/servers/fs/%,user/bin/fs/%,user/ports/sqlite3/%=units,sim,storage,paging,releases \
  user/lib/pager/%=units,storage,paging,images \
  user/servers/access/%,user/bin/login/%,tests/system/access/%=units,access \
  user/servers/images/%,user/lib/images/%,user/bin/image/%,tools/shoalimages/%=host,images,image-build \
  user/bin/tar/%,user/lib/tar/%,user/ports/libarchive/%,tools/patches/libarchive/%=backup,releases \
  user/bin/stack/%,user/lib/stopped/%,user/lib/stacks/%,user/ports/elfutils/%=units,debugging \
  user/bin/mpi-rank/%=units,mpi \
  user/servers/node/%=units,operations,cluster \
  tests/system/debian/debian.sh=debian \
  tests/system/debugging/%=debugging \
  user/linux/%,tests/system/programs/linux/%=units,linux,debugging \
  user/bin/core/%,user/libc/%,user/sdk/%,user/shell/%,user/servers/process/%,tests/system/programs/%=units,guest,programs \
  user/ports/%=guest,ports \
  tools/shoalpxe/%,tools/pxe%,user/servers/announce/%,tests/system/support/rack.py=host,pxe \
  tools/check/%,tools/testing/%,tools/shoalbench/%,tests/host/%=host \
  tests/bench/native/%=units \
  tests/sim/%=sim \
  tests/guest/kernel/%=guest \
  tests/conformance/%=host,posix,cpython-1 \
  tests/upgrade/%=releases \
  %=host,sim,guest,system
TESTS_units = $(filter-out pytest:%,$(HOST_TESTS)) pytest:tests/host/sharers/test_sharers.py

column = $(subst $(comma), ,$(word $(1),$(subst =, ,$(2))))
row_of = $(firstword $(foreach row,$(TESTS_BY_PATH),$(if $(filter $(call column,1,$(row)),$(1)),$(row))))
tests_named = $(or $(TESTS_$(1)),$(LONG_TESTS_$(1)),$(error TESTS_BY_PATH names $(1), which has no tests))
tests_of_area = $(filter $(HOST_OUT)/$(1)/% pytest:tests/host/$(1)/%,$(HOST_TESTS))
own_tests = $(or $(filter pytest:$(1),$(SYSTEM_FILES:%=pytest:%) $(HOST_TESTS)),\
  $(if $(filter tests/host/%,$(1)),$(call tests_of_area,$(word 3,$(subst /, ,$(1))))))
# A file that runs whole does not also run for its `gate` tests.
without_repeats = $(filter-out $(addsuffix $(comma)-m$(comma)gate,$(1)),$(sort $(1)))
tests_of_paths = $(call without_repeats,$(foreach path,$(1),$(call own_tests,$(path))) \
  $(foreach name,$(sort $(foreach path,$(1),$(if $(call own_tests,$(path)),,$(call column,2,$(call row_of,$(path)))))),\
    $(call tests_named,$(name))))
