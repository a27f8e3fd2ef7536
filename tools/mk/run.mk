# Starting Shoal: make run, make debug.
#
#     make run                       three nodes through UEFI, then the shell of node 1; leaving it ends the nodes
#     make run N=5 BOOT=pvh MEM=256 SMP=2
#     make run FRESH=1               first deletes the disks, and so /data, which each run leaves to the next
#     make run KEEP=FOLDER DISK_SIZE=8G    has the disks in FOLDER instead of ~/.local/state/shoal/shoal
#     make run script.txt            (or SCRIPT=script.txt, or <script.txt) runs its commands in node 1's shell
# make itself can only say that a script's last command failed; `tools/cluster run ... script.txt` exits with its status.
BOOT ?= uefi
MEM  ?= 128
SMP  ?= 1
SCRIPT ?=

# `make run FILE`: the second goal is no goal but a file of commands.
ifeq ($(firstword $(MAKECMDGOALS)),run)
RUN_FILES := $(wordlist 2,$(words $(MAKECMDGOALS)),$(MAKECMDGOALS))
ifneq ($(RUN_FILES),)
SCRIPT := $(firstword $(RUN_FILES))
.PHONY: $(RUN_FILES)
$(RUN_FILES): ;@:
endif
endif

.PHONY: run debug
run: setup
	@tools/build/build.sh $(MAKE) product
	@tools/cluster run $(if $(N),-n $(N)) --boot $(BOOT) --mem $(MEM) --smp $(SMP) \
	  $(if $(DISK_SIZE),--disk-size $(DISK_SIZE)) $(if $(KEEP),--dir $(KEEP)) $(if $(filter 1,$(FRESH)),--fresh) $(SCRIPT)

# PROG=sh adds that program's symbols; more at the gdb prompt with `program NAME`. GDB_ARGS go to gdb.
PROG ?=
GDB_ARGS ?=
debug: setup-debug
	@tools/build/build.sh $(MAKE) product
	@$(PYTHON) tools/debug.py --mem $(MEM) --smp $(SMP) $(if $(PROG),--program $(PROG)) -- $(GDB_ARGS)
