# make test-machines: boots each row of the hardware matrix, and renews its table in the manual.
.PHONY: test-machines
test-machines: build
	@PYTHONPATH=tools $(PYTHON) -m shoalmachines docs/reference/hardware-tests.md

# make hardware-table: renews the manual's table of PCI ids from the manifests of all drivers.
.PHONY: hardware-table
hardware-table: setup
	@tools/build/build.sh $(MAKE) LINUX=1 image
	@PYTHONPATH=tools $(PYTHON) -m shoalmachines.devices $(BUILD)/root/svc docs/reference/pci-ids.md
