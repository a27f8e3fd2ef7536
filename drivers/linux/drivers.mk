# Linux's drivers. docs/programming/add-a-driver.md explains the columns.
# Disks and NICs are numbered in the order of the rows, and a node prefers its first NIC. So add a row at the end of its class.
#
#                   name          class   MiB  table of PCI ids       configuration, and parameters
$(call linux_driver,megaraid_sas  block   64   megasas_pci_table,     MEGARAID_SAS)
$(call linux_driver,mpt3sas       block   48   mpt3sas_pci_table,     SCSI_MPT3SAS, mpt3sas.max_queue_depth=256)
$(call linux_driver,mpi3mr        block   96   mpi3mr_pci_id_table,   SCSI_MPI3MR)
$(call linux_driver,smartpqi      block   48   pqi_pci_id_table,      SCSI_SMARTPQI)
$(call linux_driver,mptsas        block   14   mptsas_pci_table,      FUSION FUSION_SAS, mptbase.mpt_msi_enable_sas=1)
$(call linux_driver,nvme          block   12   nvme_id_table,         BLK_DEV_NVME,\
  nvme.io_queue_depth=128 nvme.max_host_mem_size_mb=0 nvme_core.default_ps_max_latency_us=0)
$(call linux_driver,hpsa          block   96   hpsa_pci_device_id,    SCSI_HPSA)
# By default aacraid acknowledges each flush unsent. With cache=6 it does so only while a battery protects the cache.
$(call linux_driver,aacraid       block   48   aac_pci_tbl,           SCSI_AACRAID, aacraid.cache=6)

$(call linux_driver,bnxt_en       netdev  30   bnxt_pci_tbl,          NET_VENDOR_BROADCOM BNXT PCI_IOV BNXT_SRIOV)
$(call linux_driver,ena           netdev  24   ena_pci_tbl,           NET_VENDOR_AMAZON ENA_ETHERNET)
$(call linux_driver,gve           netdev  40   gve_id_table,          NET_VENDOR_GOOGLE GVE)
# The code of i40e handles the V710, but its table lacks that id.
$(call linux_driver,i40e          netdev  24   i40e_pci_tbl,          NET_VENDOR_INTEL I40E, new_id=i40e$(comma)8086:101f)
$(call linux_driver,ice           netdev  30   ice_pci_tbl,           NET_VENDOR_INTEL ICE)
$(call linux_driver,igc           netdev  24   igc_pci_tbl,           NET_VENDOR_INTEL IGC)
$(call linux_driver,qede          netdev  128  qede_pci_tbl,          NET_VENDOR_QLOGIC QED QEDE PCI_IOV QED_SRIOV)
$(call linux_driver,e1000         netdev  24   e1000_main.c:e1000_pci_tbl, NET_VENDOR_INTEL E1000)
$(call linux_driver,e1000e        netdev  24   netdev.c:e1000_pci_tbl, NET_VENDOR_INTEL E1000E)
$(call linux_driver,igb           netdev  24   igb_pci_tbl,           NET_VENDOR_INTEL IGB)
$(call linux_driver,ixgbe         netdev  24   ixgbe_pci_tbl,         NET_VENDOR_INTEL IXGBE)
$(call linux_driver,vmxnet3       netdev  24   vmxnet3_pciid_table,   INET VMXNET3)
$(call linux_driver,tg3           netdev  24   tg3_pci_tbl,           NET_VENDOR_BROADCOM TIGON3 BROADCOM_PHY)
$(call linux_driver,r8169         netdev  24   rtl8169_pci_tbl,       NET_VENDOR_REALTEK R8169)
$(call linux_driver,8139cp        netdev  12   cp_pci_tbl,            NET_VENDOR_REALTEK 8139CP)
$(call linux_driver,mlx5          netdev  256  mlx5_core_pci_table,   INET NET_VENDOR_MELLANOX MLX5_CORE MLX5_CORE_EN MLX5_MPFS, mlx5_core.prof_sel=1)
$(call linux_driver,bnx2x         netdev  128  bnx2x_pci_tbl,         NET_VENDOR_BROADCOM BNX2X)
# Type 2 makes a port that also knows InfiniBand an Ethernet port.
$(call linux_driver,mlx4_en       netdev  128  mlx4_pci_table,        INET NET_VENDOR_MELLANOX MLX4_EN MLX4_CORE_GEN2,\
  mlx4_core.port_type_array=2$(comma)2)

# These come before Shoal's own drivers. The others come after them, unless a manifest names one as its `alternative`.
LINUX_FIRST := bnxt_en ena gve i40e ice igc qede

# The devices of these drivers reach all memory. Their heaps leave the first 4 GiB to the others.
LINUX_WITH_64_BITS := bnx2x bnxt_en e1000e ena gve i40e ice igb igc ixgbe mlx4_en mlx5 mpi3mr mpt3sas nvme qede smartpqi vmxnet3
