# Alerts for Prometheus. Name this file under rule_files; see docs/operations/monitor.md#alerts.
#
# No rule names a job. Most join kvorum_cluster_info of the same target, which leaves out other
# programs with the same metrics, and adds the label raft_cluster.
groups:
  - name: kvorum-members
    rules:
      # A member has no cluster id until it has joined and opened its store.
      - record: kvorum:member_scraped:timestamp
        expr: timestamp(kvorum_cluster_info) or ignoring (raft_cluster) timestamp(kvorum_serving)

      # One series for each target, with its latest cluster id. It outlasts the target by a week.
      - record: kvorum:member_last_scraped:timestamp
        expr: topk without (raft_cluster) (1, last_over_time(kvorum:member_scraped:timestamp[7d]))

      - alert: KvorumMemberDown
        expr: kvorum:member_last_scraped:timestamp and ignoring (raft_cluster) up == 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} can't be scraped."
          description: Run kvorumctl check cluster, and see docs/operations/recovery.md.

      # All targets of a cluster have gone within the last day, or no target is a member at all.
      # If a new cluster id has appeared in the namespace since then, the cluster was restored.
      - alert: KvorumClusterNotScraped
        expr: |
          (
            max by (namespace, raft_cluster) (
              kvorum:member_last_scraped:timestamp{raft_cluster!=""} > time() - 86400
            )
            unless on (namespace, raft_cluster) (
              kvorum:member_last_scraped:timestamp and ignoring (raft_cluster) up
            )
            unless (
              max by (namespace, raft_cluster) (kvorum:member_last_scraped:timestamp)
              < on (namespace) group_left max by (namespace) (
                min by (namespace, raft_cluster) (
                  min_over_time(kvorum:member_scraped:timestamp{raft_cluster!=""}[1d])
                )
              )
            )
          ) or (absent_over_time(kvorum:member_scraped:timestamp[1d]) and on () up)
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus scrapes no member of the cluster {{ $labels.raft_cluster }}."
          description: See whether its members exist, and whether Prometheus discovers them.

      # KvorumNoLeader and KvorumJoinUnfinished report the members that this leaves out.
      - alert: KvorumNotServing
        expr: |
          kvorum:member_scraped:timestamp and ignoring (raft_cluster) kvorum_serving == 0
          unless ignoring (raft_cluster) (etcd_server_has_leader == 0 or etcd_server_is_learner == 1)
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} runs, but has not begun to serve clients."
          description: Its /health and its log say what it waits for.

      # This also finds a member that is not scraped, or whose target has gone with it.
      - alert: KvorumPeerUnreachable
        expr: |
          (
            kvorum_peer_info{peer_name!=""}
            unless ignoring (Local, peer_name, peer_role) etcd_network_active_peers == 1
          ) * ignoring (raft_cluster, Remote, peer_name, peer_role)
          group_left (raft_cluster) kvorum_cluster_info
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} can't reach the {{ $labels.peer_role }} {{ $labels.peer_name }}."
          description: Start that member or fix the network. Remove the member if it is gone for good.

      - alert: KvorumJoinUnfinished
        expr: |
          (kvorum_peer_info{peer_role="learner"} or kvorum_peer_info{peer_name=""})
          * ignoring (raft_cluster, Remote, peer_name, peer_role)
          group_left (raft_cluster) kvorum_cluster_info
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Member {{ $labels.Remote }} is still a learner, or has never started."
          description: It may block other joiners. Read its log, and start, promote or remove it.

      - alert: KvorumNoLeader
        expr: kvorum_cluster_info and ignoring (raft_cluster) etcd_server_has_leader == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no leader, and serves no writes."
          description: If no member has one, see docs/operations/recovery.md#a-lost-quorum.

      # A rolling restart of five members changes the leader up to five times.
      - alert: KvorumLeaderChangesOften
        expr: |
          kvorum_cluster_info and ignoring (raft_cluster)
          increase(etcd_server_leader_changes_seen_total[15m]) > 6
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has seen more than 6 leader changes in 15 minutes."
          description: Look for a slow disk, a lack of CPU, or an unreliable network.

      - alert: KvorumMemberRestartsOften
        expr: |
          kvorum:member_last_scraped:timestamp and ignoring (raft_cluster)
          changes(process_start_time_seconds[15m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has restarted more than 3 times in 15 minutes."
          description: Look for lines of the level fatal in its log, and for a lack of memory.

      - alert: KvorumOtherCluster
        expr: kvorum_cluster_info and ignoring (raft_cluster) kvorum_other_clusters > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Another cluster calls {{ $labels.instance }}, or responds at a URL of its --join."
          description: Run kvorumctl check cluster, and see docs/operations/cluster.md#two-clusters.

      # Less than a tenth of the lifetime is left, so a certificate that is renewed in time is quiet.
      # It fires at most 90 days ahead, since a start date may lie long before the issue.
      - alert: KvorumCertificateExpires
        expr: |
          (
            kvorum_certificate_not_after_timestamp_seconds - time() < 0.1 * clamp_max(
              kvorum_certificate_not_after_timestamp_seconds
              - kvorum_certificate_not_before_timestamp_seconds,
              900 * 86400
            )
          ) * ignoring (raft_cluster, flag, position, subject)
          group_left (raft_cluster) kvorum:member_scraped:timestamp
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The certificate {{ $labels.subject }} in --{{ $labels.flag }} of {{ $labels.instance }} expires soon, or has expired."
          description: See docs/operations/tls.md#renewing-a-certificate.

  - name: kvorum-store
    rules:
      # A member reclaims unused space by itself well below this.
      - alert: KvorumStoreNearQuota
        expr: |
          kvorum_cluster_info and ignoring (raft_cluster)
          etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes > 0.85
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The store of {{ $labels.instance }} takes more than 85 % of its quota."
          description: Run kvorumctl du. Then compact, delete keys, or raise the quota.

      # Every member reports the alarms of all members.
      - alert: KvorumPrefixNearLimit
        expr: |
          (kvorum_limit_used{client=""} / kvorum_limit > 0.85)
          * ignoring (raft_cluster, prefix, limit)
          group_left (raft_cluster) kvorum_cluster_info
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.prefix }} has used more than 85 % of its limit of {{ $labels.limit }} on {{ $labels.instance }}."
          description: Run kvorumctl du and top. Then stop the writer, delete keys, or raise the limit.

      - alert: KvorumLimitsFileInvalid
        expr: kvorum_cluster_info and ignoring (raft_cluster) kvorum_limits_file_valid == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} can't use its changed limits file, and keeps the former limits."
          description: Its log names the mistake. Correct the file now, since the next start fails with it.

      - alert: KvorumAlarm
        expr: |
          max by (cluster, namespace, raft_cluster, alarm_type) (
            (etcd_debugging_server_alarms == 1)
            * ignoring (raft_cluster, alarm_type, server_id)
            group_left (raft_cluster) kvorum_cluster_info
          )
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The alarm {{ $labels.alarm_type }} stops the writes of the cluster {{ $labels.raft_cluster }}."
          description: See docs/operations/maintenance.md for NOSPACE, docs/operations/recovery.md for CORRUPT.

      - alert: KvorumStoreCorrupt
        expr: kvorum_cluster_info and ignoring (raft_cluster) kvorum_store_corrupt > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} serves from a corrupt store."
          description: See docs/operations/recovery.md#a-corrupt-store.

      - alert: KvorumStoreRepaired
        expr: |
          kvorum_cluster_info and ignoring (raft_cluster)
          time() - kvorum_last_repair_timestamp_seconds < 3600
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has repaired its store within the last hour."
          description: Check its disk, and see docs/operations/recovery.md#a-corrupt-store.

      - alert: KvorumPeerOfOtherHistory
        expr: kvorum_cluster_info and ignoring (raft_cluster) kvorum_peers_of_other_history > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses a member of another history."
          description: See docs/operations/recovery.md#a-member-of-another-history.

      - alert: KvorumPeerDiverged
        expr: kvorum_cluster_info and ignoring (raft_cluster) kvorum_peers_diverged > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} and another member have written different data."
          description: See docs/operations/recovery.md#a-member-that-diverges.

  - name: kvorum-load
    rules:
      - alert: KvorumOverloaded
        expr: kvorum_cluster_info and ignoring (raft_cluster) etcd_server_proposals_pending > 1000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "More than 1,000 writes wait at {{ $labels.instance }}."
          description: Run kvorumctl top, and see docs/operations/sizing.md#overload.

      # A client usually cancels a call just before its deadline passes at the member, and the
      # member's own timeout is Unavailable. Lock and Campaign wait for other clients.
      - alert: KvorumCallsTimeOut
        expr: |
          kvorum_cluster_info and ignoring (raft_cluster)
          sum without (grpc_code, grpc_method, grpc_service, grpc_type) (
            rate(grpc_server_handled_total{
              grpc_type="unary", grpc_method!~"Lock|Campaign",
              grpc_code=~"DeadlineExceeded|Canceled|Unavailable"
            }[5m])
          ) / sum without (grpc_code, grpc_method, grpc_service, grpc_type) (
            rate(grpc_server_handled_total{grpc_type="unary", grpc_method!~"Lock|Campaign"}[5m])
          ) > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "More than 5 % of the calls to {{ $labels.instance }} time out, or find it unavailable."
          description: See docs/operations/sizing.md#overload.

      # The first four share one budget, which is 80 % full when four times as much is used as is free.
      - alert: KvorumClientMemoryLow
        expr: |
          kvorum_cluster_info and ignoring (raft_cluster, budget) (
            sum without (budget) (
              kvorum_memory_budget_used_bytes{budget=~"connections|calls|watchers|leases"}
            ) > 4 * min without (budget) (
              kvorum_memory_budget_bytes{budget=~"connections|calls|watchers|leases"}
              - kvorum_memory_budget_used_bytes
            )
            or kvorum_memory_budget_used_bytes{budget="requests"} / kvorum_memory_budget_bytes > 0.85
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Connections, calls, watches and leases nearly fill their memory at {{ $labels.instance }}."
          description: Its log names the largest-client. Stop that leak, or give the member more memory.

      # A member keeps 150 descriptors for itself and its peers.
      - alert: KvorumFileDescriptorsLow
        expr: |
          kvorum_cluster_info and ignoring (raft_cluster)
          process_open_fds > 0.8 * (process_max_fds - 150)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Connections nearly use up the file descriptors of {{ $labels.instance }}."
          description: Its log names the largest-client. Stop that leak, or raise ulimit -n.

      - alert: KvorumSlowDisk
        expr: |
          kvorum_cluster_info and ignoring (raft_cluster)
          histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "One in 100 syncs of the WAL of {{ $labels.instance }} takes more than 0.5 s."
          description: See docs/operations/recovery.md#a-slow-or-failing-disk.

  # These stay quiet without --backup-url and --audit-log.
  - name: kvorum-outputs
    rules:
      # The lag that a follower reports normally varies up to about 12 seconds.
      # After a start, a member reports none until it has seen the backup catch up.
      - alert: KvorumBackupBehind
        expr: |
          kvorum_cluster_info and ignoring (raft_cluster, error) (
            kvorum_backup_lag_seconds > 60 or kvorum_backup_last_error_info
            or (kvorum_backup_active unless kvorum_backup_lag_seconds)
          )
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The backup fails, or is not known to be within a minute, says {{ $labels.instance }}."
          description: See docs/operations/backup.md#when-the-target-fails.

      # increase() misses a gap from before the first scrape of a target, or of a restarted member.
      # A cluster that was restored by hand becomes the owner within a minute.
      - alert: KvorumBackupNotOwner
        expr: kvorum_cluster_info and ignoring (raft_cluster) kvorum_backup_owner == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Another cluster owns the backup archive, says {{ $labels.instance }}."
          description: Run kvorumctl check cluster, and see docs/operations/backup.md#the-owner.

      - alert: KvorumRestoredFromBackup
        expr: |
          group by (namespace, raft_cluster) (
            kvorum_cluster_info and ignoring (raft_cluster)
            time() - kvorum_backup_restore_timestamp_seconds < 3600
          )
        labels: { severity: warning }
        annotations:
          summary: "Cluster {{ $labels.raft_cluster }} was restored from its backup within the last hour."
          description: The last writes may be lost. kvorumctl check cluster names the restored state.

      - alert: KvorumBackupGap
        expr: |
          kvorum_cluster_info and ignoring (raft_cluster) (
            increase(kvorum_backup_gaps_total[1h]) > 0
            or (kvorum_backup_gaps_total > 0 unless last_over_time(kvorum_backup_gaps_total[1d] offset 1h))
            or (kvorum_backup_gaps_total > 0 and changes(process_start_time_seconds[1h]) > 0)
          )
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has left a gap in the backup within the last hour."
          description: Revisions in the gap may not be restorable. Run kvorumutl backup verify.

      - alert: KvorumAuditLinesDropped
        expr: |
          kvorum_cluster_info and ignoring (raft_cluster, result)
          increase(kvorum_audit_lines_total{result="dropped"}[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "The audit log of {{ $labels.instance }} is missing lines."
          description: Its disk is full or too slow.
