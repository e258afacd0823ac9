# Alerts for services that use conclave/opentelemetry; see docs/operations/monitoring.md.
# Times have two names, because only some exporters add the unit.
groups:
  - name: conclave-recipes
    rules:
      - alert: ConclaveJobLate
        expr: max by (conclave_job_group, conclave_job_handler) (conclave_job_overdue_seconds or conclave_job_overdue) > 300
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The job {{ $labels.conclave_job_handler }} of {{ $labels.conclave_job_group }} was due over 5 minutes ago, and has not started"
          description: Check that a running node has its handler and room for a run, that no earlier run hangs, and that the cluster responds. Remove the job if it is obsolete.

      - alert: ConclaveQueueGrowing
        expr: >-
          max by (conclave_queue_name) (conclave_queue_depth) > 100
          and max by (conclave_queue_name) (conclave_queue_depth)
          > max by (conclave_queue_name) (conclave_queue_depth offset 10m)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The queue {{ $labels.conclave_queue_name }} has over 100 items, and has been growing for 15 minutes"
          description: Check that it has consumers and is not paused. Add consumers, or raise their concurrency.

      - alert: ConclaveQueueStalled
        expr: max by (conclave_queue_name) (conclave_queue_age_seconds or conclave_queue_age) > 900
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "An item of the queue {{ $labels.conclave_queue_name }} has waited for 15 minutes"
          description: Check that the queue is not paused, that no handler hangs, and that items of a higher priority leave room for others.

      - alert: ConclaveLockHeldTooLong
        expr: max by (job, instance, conclave_lock_kind) (conclave_lock_held_age_seconds or conclave_lock_held_age) > 600
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has held a lock for 10 minutes"
          description: Find the lock with "conclave locks". Restart the process if it hangs or has forgotten to release the lock.

      # The first failure of a process starts a series, which increase() does not count.
      - alert: ConclaveJobFailing
        expr: >-
          sum by (conclave_job_group, conclave_job_handler) (
            increase({__name__=~"conclave_job_run_duration(_seconds)?_count", conclave_outcome=~"failure|timeout"}[15m]) > 0
            or ({__name__=~"conclave_job_run_duration(_seconds)?_count", conclave_outcome=~"failure|timeout"}
              unless {__name__=~"conclave_job_run_duration(_seconds)?_count"} offset 15m))
          unless sum by (conclave_job_group, conclave_job_handler) (
            increase({__name__=~"conclave_job_run_duration(_seconds)?_count", conclave_outcome="success"}[15m]) > 0
            or ({__name__=~"conclave_job_run_duration(_seconds)?_count", conclave_outcome="success"}
              unless {__name__=~"conclave_job_run_duration(_seconds)?_count"} offset 15m))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The job {{ $labels.conclave_job_handler }} of {{ $labels.conclave_job_group }} has failed in the last 15 minutes, and has not succeeded in that time"
          description: Read the error with "conclave cron history", fix the cause, and trigger the job again.

      - alert: ConclaveJobNotSucceeding
        expr: max by (conclave_job_group, conclave_job_handler) (conclave_job_success_overdue_seconds or conclave_job_success_overdue) > 3600
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The job {{ $labels.conclave_job_handler }} of {{ $labels.conclave_job_group }} was due over an hour ago, and has not succeeded since"
          description: Read "conclave cron history", which also has the missed ticks. Fix the cause, and trigger the job. Raise the threshold for jobs that take longer.

      - alert: ConclaveNoWorkingLeader
        expr: >-
          max by (conclave_election_name) (conclave_leader_candidate) > 0
          unless max by (conclave_election_name) (conclave_leader_working) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The election {{ $labels.conclave_election_name }} has candidates, but has had no working leader for 5 minutes"
          description: Read the last error with "conclave leaders", and fix the cause.

      - alert: ConclaveShardsWithoutOwner
        expr: max by (conclave_shards_name) (conclave_shards_unowned) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The set {{ $labels.conclave_shards_name }} has had shards without an owner for a minute"
          description: Read "conclave shards" and "conclave doctor". Restart an instance that takes no shards.

      - alert: ConclaveDeadLetters
        expr: max by (conclave_queue_name) (conclave_queue_dead) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The queue {{ $labels.conclave_queue_name }} has dead letters"
          description: Read their errors with "conclave queue dead --by-error", fix the cause, and requeue or purge them.
