# Prometheus alert rules for Shoal. Give each cluster its own scrape job.
groups:
  - name: shoal
    rules:
      - alert: ShoalNodeCannotCommit
        expr: shoal_raft_can_commit == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} cannot commit; run `status` there"}
      - alert: ShoalNodeDown
        expr: min by (job, node, name) (shoal_node_up) == 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.name }} cannot be reached"}
      - alert: ShoalLogDiskFailing
        expr: max by (job, node, name) (shoal_node_log_failing) == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The log disk of {{ $labels.name }} fails"}
      - alert: ShoalDiskWarning
        expr: shoal_disks_with_warnings > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "A disk of {{ $labels.instance }} warns about its health; run `disk list` there"}
      - alert: ShoalBondDegraded
        expr: shoal_bond_links_up < 2
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The bond of {{ $labels.instance }} has no spare link; run `ifconfig` there"}
      - alert: ShoalFrequentElections
        expr: max by (job) (delta(shoal_raft_term[10m])) > 3
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The leader changes often"}
      - alert: ShoalTablesNearlyFull
        expr: max by (job) (shoal_tables_used_ratio) > 0.85
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The tables are nearly full; delete keys"}
      - alert: ShoalClockOffset
        expr: abs(shoal_time_seconds - timestamp(shoal_time_seconds)) > 10
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The clock of {{ $labels.instance }} is wrong"}
      - alert: ShoalCertificateExpires
        expr: min by (job) (shoal_certificate_expiry_seconds) - time() < 14 * 86400
        labels: {severity: warning}
        annotations: {summary: "The HTTPS certificate expires within 14 days; run `access set-certificate`"}
      - alert: ShoalDataUnavailable
        expr: >
          max by (job) (shoal_fs_health{state="unavailable"}) == 1
          or max by (job) (shoal_collector_success{collector="fs"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "/data is unavailable; run `fs status`"}
      - alert: ShoalDataDegraded
        expr: max by (job) (shoal_fs_health{state="degraded"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "/data has lost redundancy; run `fs status`"}
      - alert: ShoalDataDiskFailed
        expr: max by (job, node) (shoal_fs_store_failed) == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The data partition of node {{ $labels.node }} fails"}
      - alert: ShoalDataNearlyFull
        expr: min by (job) (shoal_fs_free_bytes / shoal_fs_size_bytes) < 0.1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "/data is nearly full"}
      - alert: ShoalCheckpointOverdue
        expr: max by (job) (shoal_checkpoints_overdue) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Tasks run without a recent checkpoint; run `job list`"}
