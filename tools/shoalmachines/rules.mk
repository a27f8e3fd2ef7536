# make test-machines: boots each row of the hardware matrix, and renews its table in the manual.
.PHONY: test-machines
test-machines: build
	@PYTHONPATH=tools $(PYTHON) -m shoalmachines docs/operations/hardware.md
