# Alerts for agents that Prometheus scrapes as the job `quorate`. docs/monitoring.md says what to do.
groups:
  - name: quorate
    rules:
      - alert: QuorateAgentDown
        expr: up{job="quorate"} == 0
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} does not answer. The next failure may stop its groups."
      - alert: QuorateAgentRestarts
        expr: changes(process_start_time_seconds{job="quorate"}[15m]) > 2
        annotations:
          summary: "{{ $labels.instance }} has started {{ $value }} times within 15 minutes."
      - alert: QuorateVoterMissing
        expr: max by (job, instance) (quorate_voters_unlinked) > 0
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} has no link to {{ $value }} voters. The next failure may stop its groups."
      - alert: QuorateNoLeader
        expr: quorate_has_leader == 0
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} knows no leader of {{ $labels.group }}."
      - alert: QuorateLeaderChanges
        expr: increase(quorate_leader_changes_total[10m]) > 5 or changes(quorate_term[10m]) > 5
        annotations:
          summary: "{{ $labels.group }} changes its leader again and again, as {{ $labels.instance }} sees it."
      - alert: QuorateMemberLags
        expr: max by (job, group, member) (quorate_member_lag_entries) > 1000
        for: 2m
        annotations:
          summary: "{{ $labels.member }} is {{ $value }} entries (with pbft: batches) behind in {{ $labels.group }}."
      - alert: QuorateMemberStopped
        expr: quorate_member_stopped == 1
        annotations:
          summary: "{{ $labels.instance }} has another history or state of {{ $labels.group }} than the others. Remove nothing."
      - alert: QuorateSlowSyncs
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(quorate_disk_sync_seconds_bucket[5m]))) > 0.1
        for: 10m
        annotations:
          summary: "One in a hundred syncs of {{ $labels.instance }} takes {{ $value | humanizeDuration }} or more. Its disk is slow, or it is short of CPU."
      - alert: QuorateDiskHangs
        expr: quorate_disk_syncing_seconds > 5
        annotations:
          summary: "The disk of {{ $labels.instance }} has not answered for {{ $value | humanizeDuration }}."
      - alert: QuorateDiskFull
        expr: max by (job, instance) (quorate_disk_full) == 1
        annotations:
          summary: "The disk of {{ $labels.instance }} is full."
      - alert: QuorateSnapshotsFail
        expr: quorate_snapshot_failing == 1
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} can't store a snapshot of {{ $labels.group }}. quorate doctor says why."
      - alert: QuorateTasksWait
        expr: max by (job, group, queue) (quorate_queue_wait_seconds) > 600
        for: 1m
        annotations:
          summary: "No worker has taken the first task of {{ $labels.queue }} for {{ $value | humanizeDuration }}."
      - alert: QuorateDeadLetters
        expr: max by (job, group, queue) (quorate_queue_tasks{state="dead"}) > 0
        for: 5m
        annotations:
          summary: "{{ $value }} tasks of {{ $labels.queue }} have used up their attempts."
      - alert: QuorateGatesInDoubt
        expr: max by (job, group) (quorate_gates_in_doubt) > 0
        for: 5m
        annotations:
          summary: "{{ $value }} actions of {{ $labels.group }} may have run or not. Find out, and resolve them."
      - alert: QuorateStateFills
        expr: max by (job, group, kind, machine) (quorate_state_fill_ratio) > 0.8
        for: 5m
        annotations:
          summary: "The {{ $labels.kind }} of {{ $labels.group }} are at {{ $value | humanizePercentage }} of their limit. Then new ones are refused."
      - alert: QuorateKeysEnd
        expr: quorate_keys_end_timestamp_seconds - time() < 14 * 86400
        annotations:
          summary: "The TLS keys of {{ $labels.instance }} expire within two weeks. Then it gets no new connections."
      - alert: QuorateBackupOld
        expr: |
          group by (job, group) (quorate_group_info{mechanism!="pbft"}) unless on (job, group)
            max by (job, group) (max_over_time(quorate_last_backup_timestamp_seconds[2d])) > time() - 2 * 86400
        for: 1h
        annotations:
          summary: "{{ $labels.group }} has had no backup for two days."
