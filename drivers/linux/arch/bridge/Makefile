obj-y := disks.o lost_disks.o nic.o
