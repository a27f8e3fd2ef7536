# Linux's drivers. docs/programming/add-a-driver.md explains the columns.
#
#                   name          class   MiB  table of PCI ids       configuration, and parameters
$(call linux_driver,megaraid_sas  block   64   megasas_pci_table,     MEGARAID_SAS)
$(call linux_driver,mpt3sas       block   48   mpt3sas_pci_table,     SCSI_MPT3SAS, mpt3sas.max_queue_depth=256)
$(call linux_driver,mpi3mr        block   96   mpi3mr_pci_id_table,   SCSI_MPI3MR)
$(call linux_driver,smartpqi      block   48   pqi_pci_id_table,      SCSI_SMARTPQI)
$(call linux_driver,mptsas        block   14   mptsas_pci_table,      FUSION FUSION_SAS, mptbase.mpt_msi_enable_sas=1)
$(call linux_driver,tg3           netdev  24   tg3_pci_tbl,           NET_VENDOR_BROADCOM TIGON3 BROADCOM_PHY)
$(call linux_driver,r8169         netdev  24   rtl8169_pci_tbl,       NET_VENDOR_REALTEK R8169)
$(call linux_driver,8139cp        netdev  12   cp_pci_tbl,            NET_VENDOR_REALTEK 8139CP)
$(call linux_driver,mlx5          netdev  256  mlx5_core_pci_table,   INET NET_VENDOR_MELLANOX MLX5_CORE MLX5_CORE_EN MLX5_MPFS, mlx5_core.prof_sel=1)
$(call linux_driver,e1000e        netdev  24   e1000_pci_tbl,         NET_VENDOR_INTEL E1000E)
$(call linux_driver,nvme          block   12   nvme_id_table,         BLK_DEV_NVME,\
  nvme.io_queue_depth=128 nvme.max_host_mem_size_mb=0 nvme_core.default_ps_max_latency_us=0)

# Shoal has its own drivers for these devices. `disk_driver = linux` or `nic_driver = linux` selects Linux's.
LINUX_ALTERNATIVES := e1000e nvme

# The devices of these drivers reach all memory. Their heaps leave the first 4 GiB to the others.
LINUX_WITH_64_BITS := e1000e mlx5 mpi3mr mpt3sas nvme smartpqi
