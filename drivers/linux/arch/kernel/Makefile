obj-y := firmware.o io.o irq.o pci.o quirks.o setup.o switch.o threads.o time.o vmap.o
extra-y := vmlinux.lds
