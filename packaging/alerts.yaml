# Prometheus alert rules for Fairlead-specific metrics. Use them together with etcd's rules, which work unchanged.
groups:
  - name: fairlead
    rules:
      - alert: FairleadDataDamaged
        expr: fairlead_damaged_files > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has corrupt data on disk."
          description: >-
            Corrupt files on {{ $labels.instance }} (count: {{ $value }}) have not been repaired from another member for five
            minutes. Its log shows the file and offset. Run `fairleadctl status` for recovery steps, and check the disk.
      - alert: FairleadMemberFenced
        expr: fairlead_fenced == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has stopped serving clients because its data differs from the majority."
          description: >-
            A CORRUPT alarm is active for {{ $labels.instance }}. Remove the member, clear its data directory, add it again, then
            disarm the alarm.
      - alert: FairleadMemoryAlmostFull
        expr: fairlead_data_memory_bytes / fairlead_data_memory_limit_bytes >= 0.8
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory limit for data."
          description: >-
            At 100% the cluster raises a NOSPACE alarm and rejects writes. See fairlead_memory_usage_bytes for a breakdown.
            Delete keys or leases and compact, or give the smallest voting member more memory.
      - alert: FairleadQuotaAlmostFull
        expr: >-
          max by (job, quota, mode) (fairlead_quota_used_bytes / fairlead_quota_limit_bytes) >= 0.8
          or max by (job, quota, mode) (fairlead_quota_used_keys / fairlead_quota_limit_keys) >= 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A prefix uses {{ $value | humanizePercentage }} of the quota {{ $labels.quota }}."
          description: >-
            At 100% the prefix rejects new keys, unless the mode is report. Run `fairleadctl usage` to see which prefix it is.
            Delete keys and compact, or raise the quota.
      - alert: FairleadLimitsFileInvalid
        expr: fairlead_limits_file_valid == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot use its limits file."
          description: >-
            The previous limits stay in force, but the member cannot restart with this file. Its log names the error.
      - alert: FairleadAuditLogFailing
        expr: fairlead_audit_failing == 1 or increase(fairlead_audit_dropped_lines_total[10m]) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot write its audit log."
          description: >-
            The member drops lines, or rejects requests if the log is strict. Check the disk that holds the audit log.
