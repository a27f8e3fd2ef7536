# make build-times [GOALS='product system-needs test-needs']: the CPU time of a cold build, by component.
GOALS ?= product
.PHONY: build-times
build-times: $(if $(filter-out product,$(GOALS)),setup-test,setup)
	@$(PYTHON) tools/build/times.py $(GOALS)
