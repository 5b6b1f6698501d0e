# Alerts for Prometheus. Each has a page beside this file that says what to do.
groups:
  - name: nova
    rules:
      - alert: NovaStoreAway
        expr: max by (of) (nova_outage{of!~"etcd|etcd-space"}) == 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "Bucket {{ $labels.of }} is unavailable"
          runbook: docs/alerts/NovaStoreAway.md
      - alert: NovaFewReplicas
        expr: max by (star) (nova_star_replicas_configured - nova_star_replicas) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Server {{ $labels.star }} writes fewer replicas than configured"
          runbook: docs/alerts/NovaFewReplicas.md
      - alert: NovaEtcdAway
        expr: max(nova_outage{of="etcd"}) == 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "The metastore does not answer: nobody can append"
          runbook: docs/alerts/NovaEtcdAway.md
      - alert: NovaEtcdFull
        expr: max(nova_outage{of="etcd-space"}) == 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "The metastore has no space: nobody can append"
          runbook: docs/alerts/NovaEtcdFull.md
      - alert: NovaNoAuditor
        expr: absent(nova_queue_backlog)
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "No auditor reports its backlog: nothing may be compacting or deleting"
          runbook: docs/alerts/NovaNoAuditor.md
      # Deletes wait for up to two backups, and get twice that time.
      - alert: NovaDutyBehind
        expr: max by (queue) (nova_queue_oldest_age_seconds) > 3600 unless max by (queue) (nova_queue_oldest_age_seconds{queue=~"trimcheck|reap|orphan"}) < 4 * scalar(max(nova_backup_interval_seconds))
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Background job {{ $labels.queue }} is behind by {{ $value | humanizeDuration }}"
          runbook: docs/alerts/NovaDutyBehind.md
      - alert: NovaBacklogGrowing
        expr: sum by (queue) (nova_queue_backlog_growth) > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "The backlog of background job {{ $labels.queue }} has grown for minutes"
          runbook: docs/alerts/NovaBacklogGrowing.md
      - alert: NovaMarkersParked
        expr: sum by (queue) (nova_queue_parked) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} tasks of background job {{ $labels.queue }} have failed and are parked"
          runbook: docs/alerts/NovaMarkersParked.md
      - alert: NovaRecordsMissing
        expr: max(nova_damage_records) > 0 or sum(increase(nova_auditor_slots_missing_total[15m])) > 0
        labels: {severity: page}
        annotations:
          summary: "Records have no intact copy in any bucket"
          runbook: docs/alerts/NovaRecordsMissing.md
      - alert: NovaCopyDamaged
        expr: max(max_over_time(nova_damage_copies[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "A bucket has lost or damaged its copy of a shared object, a backup or the change log"
          runbook: docs/alerts/NovaCopyDamaged.md
      - alert: NovaInvariantViolated
        expr: max(last_over_time(nova_invariant_violations[10m])) > 0 or max(last_over_time(nova_scrub_findings[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The scrub or nova verify has found {{ $value }} violations of the invariants"
          runbook: docs/alerts/NovaInvariantViolated.md
      - alert: NovaScrubOverdue
        expr: min(last_over_time(nova_scrub_age_seconds[10m])) > 8 * 24 * 3600
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "The scrub has not finished a pass for eight days"
          runbook: docs/alerts/NovaScrubOverdue.md
      - alert: NovaGuardObjects
        expr: max(max_over_time(nova_auditor_guard_jobs[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "An auditor's guard keeps objecting to a write or delete: this is a bug in Nova"
          runbook: docs/alerts/NovaGuardObjects.md
      # The latest forecast counts: a process that has just started has not seen the usual peak yet.
      - alert: NovaEtcdFilling
        expr: >-
          max(max_over_time(nova_etcd_used_bytes[10m]) / nova_etcd_quota_bytes) >= 0.75 or
          (max(max_over_time(nova_etcd_used_bytes[10m]) / nova_etcd_quota_bytes) >= 0.5 and max(nova_etcd_full_in_seconds) < 6 * 3600)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "The metastore uses {{ $value | humanizePercentage }} of its quota: appends are refused from 80%"
          runbook: docs/alerts/NovaEtcdFilling.md
      # With etcd, the heap falls with each full compaction.
      - alert: NovaEtcdFilling
        expr: max_over_time(nova_heap_used_ratio[10m]) >= 0.65
        for: 12m
        labels: {severity: ticket}
        annotations:
          summary: "A server with --data is short of memory: double --memory-mib"
          runbook: docs/alerts/NovaEtcdFilling.md
      - alert: NovaEtcdFilling
        expr: nova_disk_free < 1.5 * nova_disk_reserve
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "The disk of a server with --data is nearly full: appends are refused below its reserve"
          runbook: docs/alerts/NovaEtcdFilling.md
      - alert: NovaEtcdNotCompacted
        expr: max(nova_etcd_uncompacted_seconds) > 3 * 3600
        labels: {severity: ticket}
        annotations:
          summary: "The metastore has kept an old revision for hours: its history takes more and more room"
          runbook: docs/alerts/NovaEtcdNotCompacted.md
      # A pg_dump holds back vacuum too, and mostly ends within the hour. A restarted server needs a minute to notice.
      - alert: NovaVacuumBlocked
        expr: max(max_over_time(nova_postgres_vacuum_blocked[3m])) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "An old transaction or a replication slot holds back PostgreSQL's vacuum: requests get slower"
          runbook: docs/alerts/NovaVacuumBlocked.md
      - alert: NovaBackupStale
        expr: min(nova_backup_age_seconds) > 12 * max(nova_backup_interval_seconds)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The metastore is not being backed up: garbage accumulates"
          runbook: docs/alerts/NovaBackupStale.md
      - alert: NovaBackupCopy
        expr: min(nova_backup_copy_age_seconds < +Inf) > 2 * 24 * 3600 or max(nova_backup_copy_failures) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "nova backup copy has failed, or its newest copy is over two days old"
          runbook: docs/alerts/NovaBackupCopy.md
      - alert: NovaBucketUnsafe
        expr: max(nova_unsafe_buckets) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "A bucket would delete records, keep deleted ones, or fail the next start"
          runbook: docs/alerts/NovaBucketUnsafe.md
      - alert: NovaCredentials
        expr: nova_credential_problems > 0 or nova_unusable_files > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "A certificate, a file, the credentials for S3 or the login to PostgreSQL need attention"
          runbook: docs/alerts/NovaCredentials.md
      - alert: NovaClientsWait
        expr: rate(nova_wait_refusals_total[5m]) > 0 or rate(nova_wait_seconds_total[5m]) > rate(nova_waits_total[5m])
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Clients wait for the resource {{ $labels.resource }}: raise {{ $labels.flag }}, or add a server"
          runbook: docs/alerts/NovaClientsWait.md
      - alert: NovaRecoveryUnfinished
        expr: sum(rate(nova_recovery_refusals_total[5m])) > 0
        for: 15m
        labels: {severity: page}
        annotations:
          summary: "An unfinished recovery keeps refusing clients: resume it"
          runbook: docs/alerts/NovaRecoveryUnfinished.md
      # Any tenant can close a stream of its own, so the refusals of issued tokens page nobody.
      - alert: NovaRecoveryUnfinished
        expr: sum(rate(nova_recovery_tenant_refusals_total[5m])) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "An unfinished recovery keeps refusing clients with issued tokens"
          runbook: docs/alerts/NovaRecoveryUnfinished.md
