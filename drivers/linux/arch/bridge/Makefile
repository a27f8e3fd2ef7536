obj-y := disk_caches.o disk_errors.o disks.o lost_disks.o nic.o unready_disks.o
