# For `promtool test rules`: the alerts that test_health.py does not provoke on a running cluster.
rule_files: [../../../docs/operations/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'shoal_time_seconds{instance="right"}', values: 0+60x10}
      - {series: 'shoal_time_seconds{instance="wrong"}', values: 3600+60x10}
      - {series: 'shoal_raft_can_commit{instance="wrong"}', values: 0+0x10}
      - {series: shoal_raft_term, values: 1+1x10}
      - {series: shoal_tables_used_ratio, values: 0.9+0x10}
      - {series: shoal_fs_free_bytes, values: 5+0x10}
      - {series: shoal_fs_size_bytes, values: 100+0x10}
      - {series: 'shoal_fs_store_failed{node="2"}', values: 1+0x10}
      - {series: 'shoal_fs_health{state="degraded"}', values: 1+0x10}
      - {series: shoal_checkpoints_overdue, values: 2+0x10}
      - {series: shoal_disks_with_warnings, values: 1+0x10}
      - {series: shoal_bond_links_up, values: 1+0x10}
      - {series: shoal_certificate_expiry_seconds, values: 86400+0x10}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="ShoalClockOffset", instance="wrong"}', value: 1}
          - {labels: '{alertname="ShoalNodeCannotCommit", instance="wrong"}', value: 1}
          - {labels: '{alertname="ShoalFrequentElections"}', value: 1}
          - {labels: '{alertname="ShoalTablesNearlyFull"}', value: 1}
          - {labels: '{alertname="ShoalDataNearlyFull"}', value: 1}
          - {labels: '{alertname="ShoalDataDiskFailed"}', value: 1}
          - {labels: '{alertname="ShoalDataDegraded"}', value: 1}
          - {labels: '{alertname="ShoalCheckpointOverdue"}', value: 1}
          - {labels: '{alertname="ShoalCertificateExpires"}', value: 1}
          - {labels: '{alertname="ShoalBondDegraded"}', value: 1}
          - {labels: '{alertname="ShoalDiskWarning"}', value: 1}
