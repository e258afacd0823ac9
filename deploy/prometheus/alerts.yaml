# Alerts for all jobs whose name starts with "conclave"; see docs/operations/deployment/prometheus.md.
groups:
  - name: conclave
    rules:
      - alert: ConclaveNotScraped
        expr: absent(up{job=~"conclave.*"})
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus has no conclave targets"
          description: Check that the members exist and that the name of the job starts with conclave.

      - alert: ConclaveClusterDown
        expr: max by (job) (up{job=~"conclave.*"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No member of {{ $labels.job }} responds"
          description: Start the members, or repair the network between them and Prometheus.

      - alert: ConclaveNoLeader
        expr: etcd_server_has_leader{job=~"conclave.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no leader"
          description: The member cannot serve writes. Check that a majority runs and that the member can reach it.

      - alert: ConclaveAlarm
        expr: max by (job, alarm_type, server_id) (etcd_debugging_server_alarms{job=~"conclave.*"}) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Member {{ $labels.server_id }} has raised {{ $labels.alarm_type }}"
          description: Writes fail. For NOSPACE, delete keys, or raise the quota or the memory, as the member's log says. For CORRUPT, replace the member and disarm the alarm.

      - alert: ConclaveMemberDown
        expr: up{job=~"conclave.*"} == 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          description: Restart or replace the member before another one fails.

      - alert: ConclavePeerUnreachable
        expr: min by (job, Remote) (etcd_network_active_peers{job=~"conclave.*"}) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Member {{ $labels.Remote }} is disconnected from a peer"
          description: Check that the member runs, and check its peer URLs and certificates.

      - alert: ConclaveFrequentElections
        expr: max by (job) (increase(etcd_server_leader_changes_seen_total{job=~"conclave.*"}[15m])) > 5
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The leader of {{ $labels.job }} has changed over 5 times in 15 minutes"
          description: Look for slow disks, lost packets and CPU limits, or raise --election-timeout.

      - alert: ConclaveRequestsFailing
        expr: |-
          sum by (job, instance) (rate(grpc_server_handled_total{job=~"conclave.*", grpc_type="unary",
            grpc_code=~"Unavailable|DeadlineExceeded|ResourceExhausted|Internal|DataLoss"}[5m]))
          / sum by (job, instance) (rate(grpc_server_handled_total{job=~"conclave.*", grpc_type="unary"}[5m]))
          > 0.02
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Over 2% of the calls to {{ $labels.instance }} fail with a server error"
          description: Read the log of the member, and check its load.

      - alert: ConclaveProposalsFailing
        expr: rate(etcd_server_proposals_failed_total{job=~"conclave.*"}[5m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Over 6 writes a minute through {{ $labels.instance }} are refused or time out"
          description: Reduce the load, and check the connection to the leader.

      - alert: ConclaveApplyLagging
        expr: |-
          etcd_server_proposals_committed_total{job=~"conclave.*"}
          - etcd_server_proposals_applied_total{job=~"conclave.*"} > 1000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has over 1,000 committed log entries that it has not applied"
          description: Look for large transactions and deletions in the warnings of the member.

      - alert: ConclaveSlowLog
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~"conclave.*"}[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Over 1% of the log writes on {{ $labels.instance }} take over 100 ms"
          description: Every write waits for the log. Move the data directory to a faster or dedicated disk.

      - alert: ConclaveSlowDatabase
        expr: histogram_quantile(0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket{job=~"conclave.*"}[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Over 1% of the database commits on {{ $labels.instance }} take over 500 ms"
          description: Move the data directory to a faster or dedicated disk.

      - alert: ConclaveSlowPeer
        expr: histogram_quantile(0.5, rate(etcd_network_peer_round_trip_time_seconds_bucket{job=~"conclave.*"}[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Most round trips from {{ $labels.instance }} to {{ $labels.To }} take over 100 ms"
          description: Check the network, or raise --heartbeat-interval and --election-timeout.

      # Node records a stall as one sample, which no percentile shows.
      - alert: ConclaveEventLoopBlocked
        expr: max_over_time(nodejs_eventloop_lag_max_seconds{job=~"conclave.*"}[10m]) > 1
        for: 0m
        labels: { severity: warning }
        annotations:
          summary: "The event loop of {{ $labels.instance }} was blocked for over 1 s"
          description: A leader loses its leadership in that time. Look for large requests, swapping, CPU limits and a full heap.

      - alert: ConclaveEventLoopSlow
        expr: nodejs_eventloop_lag_p99_seconds{job=~"conclave.*"} > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The event loop of {{ $labels.instance }} lags by over 100 ms at the 99th percentile"
          description: Heartbeats are late. Give the member a full core and enough memory, or reduce the load.

      - alert: ConclaveQuotaNearlyFull
        expr: |-
          etcd_mvcc_db_total_size_in_use_in_bytes{job=~"conclave.*"}
          / etcd_server_quota_backend_bytes{job=~"conclave.*"} > 0.85
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses over 85% of its quota"
          description: Delete keys, keep less history, or raise --quota-backend-bytes.

      - alert: ConclaveHeapNearlyFull
        expr: |-
          conclave_heap_quota_used_bytes{job=~"conclave.*"}
          / conclave_heap_quota_bytes{job=~"conclave.*"} > 0.85
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Keys and leases on {{ $labels.instance }} use over 85% of its heap quota"
          description: Delete keys, keep less history, or give the members more memory.

      - alert: ConclaveClientMemoryNearlyFull
        expr: |-
          conclave_client_memory_largest_bytes{job=~"conclave.*"}
          and ignoring (client) conclave_client_memory_used_bytes{job=~"conclave.*"}
          / conclave_client_memory_limit_bytes{job=~"conclave.*"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Clients use over 80% of their memory on {{ $labels.instance }}, and the {{ $labels.client }} holds the most"
          description: At 100%, its new watches and streams are refused. Look for watches or clients that it never closes, or give the members more memory.

      - alert: ConclaveUserNearLimit
        expr: max by (job, user, limit) (conclave_user_limit_used_ratio{job=~"conclave.*"}) > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The user {{ $labels.user }} has used over 80% of its limit on {{ $labels.limit }}"
          description: At 100%, its writes fail with no-space. Run "conclave doctor", which says what to remove or raise.

      - alert: ConclaveFileDescriptorsLow
        expr: process_open_fds{job=~"conclave.*"} / process_max_fds{job=~"conclave.*"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses over 80% of its file descriptors"
          description: Look for clients that leak connections, or raise the limit.

      - alert: ConclaveDiskNearlyFull
        expr: conclave_disk_free_bytes{job=~"conclave.*"} / 2^20 < 512
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.directory }} directory of {{ $labels.instance }} has under 512 MiB free"
          description: A member stops when it cannot write. Delete other files, or enlarge the disk.

      # A short-lived certificate is usually renewed when a third of its lifetime is left.
      - alert: ConclaveCertificateExpiring
        expr: |-
          (conclave_certificate_expiry_timestamp_seconds{job=~"conclave.*"} - time())
          / clamp(conclave_certificate_lifetime_seconds{job=~"conclave.*"} / 5, 1, 30 * 86400) < 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.kind }} certificate of {{ $labels.instance }} has under 30 days and under a fifth of its lifetime left"
          description: Run "conclave certs renew" and then deploy.sh, or replace the file. Members need no restart. "conclave doctor" shows the date.

      - alert: ConclaveCertificateLastDays
        expr: |-
          (conclave_certificate_expiry_timestamp_seconds{job=~"conclave.*"} - time())
          / clamp(conclave_certificate_lifetime_seconds{job=~"conclave.*"} / 20, 1, 7 * 86400) < 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The {{ $labels.kind }} certificate of {{ $labels.instance }} has expired, or has under 7 days and under a twentieth of its lifetime left"
          description: New connections fail once it has expired. Run "conclave certs renew" and then deploy.sh, or replace the file.

      - alert: ConclaveNoBackups
        expr: |-
          count by (job) (conclave_clock_seconds{job=~"conclave.*"})
          unless count by (job) (conclave_backup_interval_seconds)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "No running member of {{ $labels.job }} saves backups"
          description: Start the members with --backup-dir. Remove this rule if you take backups in another way.

      - alert: ConclaveBackupFailing
        expr: conclave_backup_failing{job=~"conclave.*"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot save a backup"
          description: Search the log of the member for "could not save a backup". Check the space and the permissions of --backup-dir.

      - alert: ConclaveBackupOverdue
        expr: |-
          min by (job) ((time() - conclave_backup_last_success_timestamp_seconds{job=~"conclave.*"})
          / conclave_backup_interval_seconds{job=~"conclave.*"}) > 2
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "No member of {{ $labels.job }} has saved a backup for two intervals"
          description: A restore would lose all writes since the last backup. Run "conclave doctor", and read the logs of the members.
