obj-y := disk_errors.o disks.o lost_disks.o nic.o unready_disks.o
