# The files of DPDK that each driver needs. Paths are relative to its source tree.
dpdk_files = $(filter-out $(addprefix %,$(2)),$(patsubst $(DPDK_SRC)/%,%,$(wildcard $(addprefix $(DPDK_SRC)/,$(1)))))
DPDK_NOT_BUILT := _altivec.c _neon.c _avx2.c _avx512.c _testpmd.c
dpdk_net = $(call dpdk_files,$(addprefix drivers/net/$(1)/,*.c base/*.c $(2)),$(DPDK_NOT_BUILT) $(3))

DPDK_LIBRARY := $(addprefix lib/,$(addprefix ethdev/,ethdev_driver.c ethdev_private.c rte_ethdev.c rte_flow.c) \
  $(addprefix mbuf/rte_mbuf,.c _dyn.c _pool_ops.c) $(addprefix mempool/rte_mempool,.c _ops.c _ops_default.c) \
  ethdev/ethdev_trace_points.c mempool/mempool_trace_points.c timer/rte_timer.c ring/rte_ring.c \
  net/rte_ether.c net/rte_net.c net/rte_arp.c kvargs/rte_kvargs.c hash/rte_cuckoo_hash.c \
  $(addprefix eal/common/eal_common_,errno.c hexdump.c interrupts.c string_fns.c) \
  eal/common/rte_version.c eal/x86/rte_cpuflags.c eal/x86/rte_spinlock.c) drivers/mempool/ring/rte_mempool_ring.c

DPDK_DRIVERS := bnxt e1000 ena gve i40e ice igc qede virtio vmxnet3

# These drive the same devices as Shoal's own drivers, and only when shoal.conf asks for it.
DPDK_ALTERNATIVES := e1000 virtio vmxnet3

# For each driver: FILES, the tables of PCI IDS, compiler FLAGS, and its file in QUIRKS.
DPDK_FILES_bnxt := $(call dpdk_net,bnxt,tf_ulp/*.c tf_ulp/*/*.c tf_core/*.c hcapi/cfa/*.c)
DPDK_IDS_bnxt := bnxt_pci_id_map
DPDK_FLAGS_bnxt := -DSUPPORT_CFA_HW_ALL=1 -DIPVERSION=4 -Dbasename=bnxt_basename '-Droundup(x,y)=(((x)+(y)-1)/(y)*(y))'
DPDK_QUIRKS_bnxt := bnxt
DPDK_FILES_e1000 := $(call dpdk_net,e1000,,$(addprefix /igb_,ethdev.c flow.c pf.c rxtx.c))
DPDK_IDS_e1000 := pci_id_em_map
DPDK_FILES_ena := $(call dpdk_net,ena)
DPDK_IDS_ena := pci_id_ena_map
DPDK_FLAGS_ena := -D__linux__ -I$(DPDK_SRC)/drivers/net/ena/base/ena_defs
DPDK_FILES_gve := $(call dpdk_net,gve)
DPDK_IDS_gve := pci_id_gve_map
DPDK_FILES_i40e := $(call dpdk_net,i40e)
DPDK_IDS_i40e := pci_id_i40e_map
DPDK_FLAGS_i40e := -DPF_DRIVER -DVF_DRIVER -DINTEGRATED_VF -DX722_A0_SUPPORT
DPDK_QUIRKS_i40e := intel
DPDK_FILES_ice := $(call dpdk_net,ice,,$(addprefix /ice_dcf,.c _ethdev.c _parent.c _sched.c _vf_representor.c))
DPDK_IDS_ice := pci_id_ice_map
DPDK_FLAGS_ice := -I$(DPDK_SRC)/drivers/common/iavf
DPDK_QUIRKS_ice := intel
DPDK_FILES_igc := $(call dpdk_net,igc)
DPDK_IDS_igc := pci_id_igc_map
DPDK_FILES_qede := $(call dpdk_net,qede,,/ecore_mng_tlv.c)
DPDK_IDS_qede := pci_id_qede_map pci_id_qedevf_map
DPDK_FILES_virtio := $(call dpdk_net,virtio,,/virtio_user_ethdev.c /virtio_rxtx_packed.c)
DPDK_IDS_virtio := pci_id_virtio_map
DPDK_FILES_vmxnet3 := $(call dpdk_net,vmxnet3)
DPDK_IDS_vmxnet3 := pci_id_vmxnet3_map
