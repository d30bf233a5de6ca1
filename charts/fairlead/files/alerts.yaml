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
