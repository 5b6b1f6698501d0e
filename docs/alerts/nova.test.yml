# promtool test rules docs/alerts/nova.test.yml
rule_files: [nova.rules.yml]
evaluation_interval: 15s
tests:
  # A bucket is unavailable for a minute: that alert and no other.
  - interval: 15s
    input_series:
      - {series: 'nova_outage{of="nova-standard",instance="a"}', values: '0x3 1x4 0x20'}
      - {series: 'nova_outage{of="nova-standard",instance="b"}', values: '0x27'}
      - {series: 'nova_outage{of="etcd",instance="a"}', values: '0x27'}
      - {series: 'nova_outage{of="etcd-space",instance="a"}', values: '0x27'}
      - {series: 'nova_queue_backlog{queue="reap",instance="a"}', values: '5x27'}
      - {series: 'nova_queue_oldest_age_seconds{queue="reap",instance="a"}', values: '60x27'}
      - {series: 'nova_queue_parked{queue="reap",instance="a"}', values: '0x27'}
      - {series: 'nova_auditor_slots_missing_total{instance="a"}', values: '0x27'}
    alert_rule_test:
      - eval_time: 45s
        alertname: NovaStoreAway
      - eval_time: 1m45s
        alertname: NovaStoreAway
        exp_alerts:
          - exp_labels: {severity: page, of: nova-standard}
            exp_annotations: {summary: "Bucket nova-standard is unavailable", runbook: docs/alerts/NovaStoreAway.md}
      - {eval_time: 1m45s, alertname: NovaEtcdAway}
      - {eval_time: 1m45s, alertname: NovaEtcdFull}
      - {eval_time: 1m45s, alertname: NovaNoAuditor}
      - {eval_time: 1m45s, alertname: NovaDutyBehind}
      - {eval_time: 1m45s, alertname: NovaMarkersParked}
      - {eval_time: 1m45s, alertname: NovaRecordsMissing}
      - {eval_time: 5m, alertname: NovaStoreAway}
  # With rare backups, deletes wait for hours, and compaction must not.
  - interval: 1m
    input_series:
      - {series: 'nova_backup_interval_seconds{instance="a"}', values: '7200x20'}
      - {series: 'nova_queue_oldest_age_seconds{queue="reap",instance="a"}', values: '10800x20'}
      - {series: 'nova_queue_oldest_age_seconds{queue="denorm",instance="a"}', values: '10800x20'}
    alert_rule_test:
      - eval_time: 18m
        alertname: NovaDutyBehind
        exp_alerts:
          - exp_labels: {severity: ticket, queue: denorm}
            exp_annotations: {summary: "Background job denorm is behind by 3h 0m 0s", runbook: docs/alerts/NovaDutyBehind.md}
  # One backlog grows for a while, and another does not.
  - interval: 1m
    input_series:
      - {series: 'nova_queue_backlog_growth{queue="retention",instance="a"}', values: '0 900x5 0x5'}
      - {series: 'nova_queue_backlog_growth{queue="reap",instance="a"}', values: '0x12'}
    alert_rule_test:
      - {eval_time: 2m, alertname: NovaBacklogGrowing}
      - eval_time: 4m
        alertname: NovaBacklogGrowing
        exp_alerts:
          - exp_labels: {severity: ticket, queue: retention}
            exp_annotations: {summary: "The backlog of background job retention has grown for minutes", runbook: docs/alerts/NovaBacklogGrowing.md}
      - {eval_time: 9m, alertname: NovaBacklogGrowing}
  # Nobody audits, and parked tasks wait.
  - interval: 1m
    input_series:
      - {series: 'nova_queue_parked{queue="reap",instance="a"}', values: '2x20'}
      - {series: 'nova_queue_parked{queue="reap",instance="b"}', values: '1x20'}
      - {series: 'nova_auditor_slots_missing_total{instance="a"}', values: '0 0 0 3x20'}
    alert_rule_test:
      - eval_time: 15m
        alertname: NovaNoAuditor
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: "No auditor reports its backlog: nothing may be compacting or deleting", runbook: docs/alerts/NovaNoAuditor.md}
      - eval_time: 15m
        alertname: NovaMarkersParked
        exp_alerts:
          - exp_labels: {severity: ticket, queue: reap}
            exp_annotations: {summary: "3 tasks of background job reap have failed and are parked", runbook: docs/alerts/NovaMarkersParked.md}
      - eval_time: 10m
        alertname: NovaRecordsMissing
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {summary: "Records have no intact copy in any bucket", runbook: docs/alerts/NovaRecordsMissing.md}
  # A reader has met a damaged object, which is put back. A scrub has found a damaged replica.
  - interval: 1m
    input_series:
      - {series: 'nova_damage_records{instance="a"}', values: '0 1x4 0x10'}
      - {series: 'nova_damage_copies{instance="a"}', values: '0 1 0x14'}
    alert_rule_test:
      - eval_time: 3m
        alertname: NovaRecordsMissing
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {summary: "Records have no intact copy in any bucket", runbook: docs/alerts/NovaRecordsMissing.md}
      - {eval_time: 10m, alertname: NovaRecordsMissing}
      - eval_time: 10m
        alertname: NovaCopyDamaged
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: "A bucket has lost or damaged its copy of a shared object, a backup or the change log", runbook: docs/alerts/NovaCopyDamaged.md}
  # A scrub finds three leaked objects. Some scrapes lack the metric. Then the objects are reclaimed.
  - interval: 1m
    input_series:
      - {series: 'nova_invariant_violations{instance="a"}', values: '0 0 3x4 stale _x5 3x60 0x5'}
    alert_rule_test:
      - {eval_time: 1m, alertname: NovaInvariantViolated}
      - eval_time: 12m
        alertname: NovaInvariantViolated
        exp_alerts: &violated
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: "The scrub or nova verify has found 3 violations of the invariants", runbook: docs/alerts/NovaInvariantViolated.md}
      - {eval_time: 70m, alertname: NovaInvariantViolated, exp_alerts: *violated}
      - {eval_time: 75m, alertname: NovaInvariantViolated}
  # The auditors' scrub becomes overdue. Then its pass ends, with three findings.
  - interval: 1m
    input_series:
      - {series: 'nova_scrub_age_seconds{instance="a"}', values: '691000+60x79 0+60x10'}
      - {series: 'nova_scrub_findings{instance="a"}', values: '0x79 3x10'}
    alert_rule_test:
      - {eval_time: 60m, alertname: NovaScrubOverdue}
      - eval_time: 70m
        alertname: NovaScrubOverdue
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: "The scrub has not finished a pass for eight days", runbook: docs/alerts/NovaScrubOverdue.md}
      - {eval_time: 85m, alertname: NovaScrubOverdue}
      - {eval_time: 85m, alertname: NovaInvariantViolated, exp_alerts: *violated}
  # The guard objects to a job. Its auditor restarts and objects again. Then a fixed build takes over.
  - interval: 1m
    input_series:
      - {series: 'nova_auditor_guard_jobs{instance="a"}', values: '0 0 1x4 0x3 1x9 0x15'}
    alert_rule_test:
      - {eval_time: 1m, alertname: NovaGuardObjects}
      - eval_time: 9m
        alertname: NovaGuardObjects
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: "An auditor's guard keeps objecting to a write or delete: this is a bug in Nova", runbook: docs/alerts/NovaGuardObjects.md}
      - {eval_time: 32m, alertname: NovaGuardObjects}
  # etcd grows at 40% (normal), rests at 60%, grows at 60%, and rests at 77%. Its compaction has stopped.
  - interval: 1m
    input_series:
      - {series: 'nova_etcd_quota_bytes{instance="a"}', values: '100x39'}
      - {series: 'nova_etcd_used_bytes{instance="a"}', values: '40x9 60x9 60x9 77x9'}
      - {series: 'nova_etcd_full_in_seconds{instance="a"}', values: '600x9 1e9x9 600x9 1e9x9'}
      - {series: 'nova_etcd_uncompacted_seconds{instance="a"}', values: '9600+60x39'}
    alert_rule_test:
      - {eval_time: 9m, alertname: NovaEtcdFilling}
      - {eval_time: 19m, alertname: NovaEtcdFilling}
      - {eval_time: 19m, alertname: NovaEtcdNotCompacted}
      - eval_time: 29m
        alertname: NovaEtcdFilling
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {summary: "The metastore uses 60% of its quota: appends are refused from 80%", runbook: docs/alerts/NovaEtcdFilling.md}
      - eval_time: 39m
        alertname: NovaEtcdFilling
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {summary: "The metastore uses 77% of its quota: appends are refused from 80%", runbook: docs/alerts/NovaEtcdFilling.md}
      - eval_time: 29m
        alertname: NovaEtcdNotCompacted
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: "The metastore has kept an old revision for hours: its history takes more and more room", runbook: docs/alerts/NovaEtcdNotCompacted.md}
  # A dump takes 40 minutes. Later a session is forgotten for 80, during which the server restarts.
  - interval: 1m
    input_series:
      - {series: 'nova_postgres_vacuum_blocked{instance="a"}', values: '1x39 0x19 1x29 0 1x48 0x10'}
    alert_rule_test:
      - {eval_time: 39m, alertname: NovaVacuumBlocked}
      - {eval_time: 115m, alertname: NovaVacuumBlocked}
      - eval_time: 125m
        alertname: NovaVacuumBlocked
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: "An old transaction or a replication slot holds back PostgreSQL's vacuum: requests get slower", runbook: docs/alerts/NovaVacuumBlocked.md}
      - {eval_time: 145m, alertname: NovaVacuumBlocked}
  # One server goes without a bucket for ten minutes, and another for two.
  - interval: 1m
    input_series:
      - {series: 'nova_star_replicas{star="a",instance="a"}', values: '2 1x9 2x10'}
      - {series: 'nova_star_replicas_configured{star="a",instance="a"}', values: '2x21'}
      - {series: 'nova_star_replicas{star="b",instance="b"}', values: '2x5 1 1 2x13'}
      - {series: 'nova_star_replicas_configured{star="b",instance="b"}', values: '2x21'}
    alert_rule_test:
      - {eval_time: 4m, alertname: NovaFewReplicas}
      - eval_time: 7m
        alertname: NovaFewReplicas
        exp_alerts:
          - exp_labels: {severity: ticket, star: a}
            exp_annotations: {summary: "Server a writes fewer replicas than configured", runbook: docs/alerts/NovaFewReplicas.md}
      - {eval_time: 13m, alertname: NovaFewReplicas}
  # Backups stop.
  - interval: 1m
    input_series:
      - {series: 'nova_backup_age_seconds{instance="a"}', values: '0+60x70'}
      - {series: 'nova_backup_interval_seconds{instance="a"}', values: '300x70'}
    alert_rule_test:
      - {eval_time: 59m, alertname: NovaBackupStale}
      - eval_time: 69m
        alertname: NovaBackupStale
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: "The metastore is not being backed up: garbage accumulates", runbook: docs/alerts/NovaBackupStale.md}
  # There is no copy at first. Then a run fails, one succeeds, and no other follows.
  - interval: 1m
    input_series:
      - {series: 'nova_backup_copy_age_seconds{instance="a"}', values: '+Inf+0x20 172000+60x30'}
      - {series: 'nova_backup_copy_failures{instance="a"}', values: '0x9 1x9 0x31'}
    alert_rule_test:
      - {eval_time: 9m, alertname: NovaBackupCopy}
      - eval_time: 16m
        alertname: NovaBackupCopy
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: "nova backup copy has failed, or its newest copy is over two days old", runbook: docs/alerts/NovaBackupCopy.md}
      - {eval_time: 30m, alertname: NovaBackupCopy}
      - eval_time: 45m
        alertname: NovaBackupCopy
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: "nova backup copy has failed, or its newest copy is over two days old", runbook: docs/alerts/NovaBackupCopy.md}
  # A lifecycle rule is added, and removed again.
  - interval: 1m
    input_series:
      - {series: 'nova_unsafe_buckets{instance="a"}', values: '0 1x5 0x5'}
    alert_rule_test:
      - eval_time: 5m
        alertname: NovaBucketUnsafe
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {summary: "A bucket would delete records, keep deleted ones, or fail the next start", runbook: docs/alerts/NovaBucketUnsafe.md}
      - {eval_time: 9m, alertname: NovaBucketUnsafe}
  # A disk fills, and gets room again.
  - interval: 1m
    input_series:
      - {series: 'nova_disk_free{unit="bytes"}', values: "900 140x4 900x2"}
      - {series: 'nova_disk_reserve{unit="bytes"}', values: "100x8"}
    alert_rule_test:
      - eval_time: 4m
        alertname: NovaEtcdFilling
        exp_alerts:
          - exp_labels: {severity: page, unit: bytes}
            exp_annotations: {summary: "The disk of a server with --data is nearly full: appends are refused below its reserve", runbook: docs/alerts/NovaEtcdFilling.md}
      - {eval_time: 7m, alertname: NovaEtcdFilling}
  # A certificate nears its expiry, and is replaced.
  - interval: 1m
    input_series:
      - {series: 'nova_credential_problems{instance="a"}', values: '0 1x5 0x5'}
    alert_rule_test:
      - {eval_time: 2m, alertname: NovaCredentials}
      - eval_time: 5m
        alertname: NovaCredentials
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations: {summary: "A certificate, a file, the credentials for S3 or the login to PostgreSQL need attention", runbook: docs/alerts/NovaCredentials.md}
      - {eval_time: 9m, alertname: NovaCredentials}
  # One server stays short of memory, and the other only for a moment.
  - interval: 1m
    input_series:
      - {series: 'nova_heap_used_ratio{instance="a"}', values: '0.7x5 0.5x20'}
      - {series: 'nova_heap_used_ratio{instance="b"}', values: '0.7 0.5x25'}
    alert_rule_test:
      - eval_time: 13m
        alertname: NovaEtcdFilling
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations: {summary: "A server with --data is short of memory: double --memory-mib", runbook: docs/alerts/NovaEtcdFilling.md}
      - {eval_time: 20m, alertname: NovaEtcdFilling}
  # Sessions are refused, uploads wait for two seconds each, and reads only briefly.
  - interval: 1m
    input_series:
      - {series: 'nova_wait_refusals_total{resource="sessions",flag="--memory-mib"}', values: '0+5x15 75x10'}
      - {series: 'nova_waits_total{resource="uploads",flag="--memory-mib"}', values: '0+5x15 75x10'}
      - {series: 'nova_wait_seconds_total{resource="uploads",flag="--memory-mib"}', values: '0+10x15 150x10'}
      - {series: 'nova_waits_total{resource="reads",flag="--memory-mib"}', values: '0+500x25'}
      - {series: 'nova_wait_seconds_total{resource="reads",flag="--memory-mib"}', values: '0+10x25'}
    alert_rule_test:
      - {eval_time: 9m, alertname: NovaClientsWait}
      - eval_time: 14m
        alertname: NovaClientsWait
        exp_alerts:
          - exp_labels: {severity: ticket, resource: sessions, flag: --memory-mib}
            exp_annotations: {summary: "Clients wait for the resource sessions: raise --memory-mib, or add a server", runbook: docs/alerts/NovaClientsWait.md}
          - exp_labels: {severity: ticket, resource: uploads, flag: --memory-mib}
            exp_annotations: {summary: "Clients wait for the resource uploads: raise --memory-mib, or add a server", runbook: docs/alerts/NovaClientsWait.md}
      - {eval_time: 23m, alertname: NovaClientsWait}
  # A producer is refused for twenty minutes, first by one server and then by another.
  - interval: 1m
    input_series:
      - {series: 'nova_recovery_refusals_total{instance="a"}', values: '0+5x10 50x20'}
      - {series: 'nova_recovery_refusals_total{instance="b"}', values: '0x9 0+5x10 50x10'}
    alert_rule_test:
      - {eval_time: 14m, alertname: NovaRecoveryUnfinished}
      - eval_time: 19m
        alertname: NovaRecoveryUnfinished
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              summary: "An unfinished recovery keeps refusing clients: resume it"
              runbook: docs/alerts/NovaRecoveryUnfinished.md
      - {eval_time: 28m, alertname: NovaRecoveryUnfinished}

  # A tenant polls a stream that it has closed itself.
  - interval: 1m
    input_series:
      - {series: 'nova_recovery_refusals_total{instance="a"}', values: '0x30'}
      - {series: 'nova_recovery_tenant_refusals_total{instance="a"}', values: '0+5x30'}
    alert_rule_test:
      - eval_time: 19m
        alertname: NovaRecoveryUnfinished
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: "An unfinished recovery keeps refusing clients with issued tokens"
              runbook: docs/alerts/NovaRecoveryUnfinished.md
