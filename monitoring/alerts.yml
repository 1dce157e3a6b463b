# Prometheus alert rules for Proconsul. They expect the default metrics_prefix, a job named "proconsul", and a "dc"
# label on each target if the job covers several datacenters.
groups:
  - name: proconsul-cluster
    rules:
      - alert: ProconsulAgentDown
        expr: up{job="proconsul"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
      - alert: ProconsulNoLeader
        expr: max by (job, dc) (consul_server_isLeader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The datacenter has no leader, so writes fail."
      - alert: ProconsulFrequentElections
        expr: sum by (job, dc) (increase(consul_raft_state_leader[15m])) > 4
        labels: { severity: warning }
        annotations:
          summary: "The leader keeps changing. Check the servers' load and network."
      - alert: ProconsulServerUnhealthy
        # Every server reports this. One alert is enough, and a lost quorum has its own.
        expr: consul_autopilot_healthy == 0 and consul_server_isLeader == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "A server is unhealthy. Run `proconsul operator autopilot state`."
      - alert: ProconsulNoFailureTolerance
        expr: consul_autopilot_failure_tolerance == 0 and consul_autopilot_healthy == 0 and consul_server_isLeader == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "One more server failure will stop writes."
      - alert: ProconsulStateDiverged
        expr: consul_raft_state_diverged > 0
        labels: { severity: critical }
        annotations:
          summary: "A server's state differs from the leader's. Run `proconsul operator autopilot state`."
      - alert: ProconsulSlowCommits
        expr: rate(consul_raft_commitTime_sum[5m]) / rate(consul_raft_commitTime_count[5m]) > 100
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Writes take over 100 ms on average. Check the servers' disks and network."
      - alert: ProconsulMembersFailed
        expr: max by (job, dc, network) (consul_memberlist_node_instances{node_state="dead"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Members of the {{ $labels.network }} pool have failed. Run `proconsul members`."
      - alert: ProconsulDatacenterUnreachable
        expr: rate(consul_rpc_cross_dc_failed[5m]) > 0 unless rate(consul_rpc_cross_dc[5m]) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.datacenter }} does not answer {{ $labels.instance }}."
      - alert: ProconsulReplicationFailing
        expr: min by (job, dc, source) ({__name__=~"consul_leader_replication_.+_status"}) == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Replication from {{ $labels.source }} is failing. Run `proconsul operator replication`."
      - alert: ProconsulBackupBehind
        expr: consul_backup_lag_ms > 60 * 1000 and consul_backup_lag_ms > consul_backup_lag_limit_ms
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Writes are not reaching the backup archive. See /v1/operator/backup."
      - alert: ProconsulBackupUnproven
        expr: consul_backup_proven_age_ms > 2 * 86400 * 1000
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "No snapshot from the last two days has been proven. See /v1/operator/backup."
  - name: proconsul-agent
    rules:
      - alert: ProconsulDiskFull
        expr: consul_raft_disk_full == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no disk space for its log."
      - alert: ProconsulDiskAlmostFull
        expr: consul_host_disk_used_percent > 90
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is over 90% full."
      - alert: ProconsulEventLoopSlow
        expr: consul_runtime_event_loop_delay{quantile="0.9"} > 200
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is overloaded, and other agents may think it has failed."
      - alert: ProconsulRateLimited
        expr: rate(consul_rpc_rate_limit_exceeded{mode="enforcing"}[5m]) > 0.1 or rate(consul_client_rpc_exceeded[5m]) > 0.1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is refusing requests over its rate limit."
      - alert: ProconsulCertificateExpiresSoon
        expr: consul_agent_tls_cert_expiry < 7 * 86400 unless consul_agent_tls_cert_renews == 1
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires within a week. Replace it and reload."
      - alert: ProconsulCertificateNotRenewed
        expr: consul_agent_tls_cert_expiry < 300
        labels: { severity: critical }
        annotations:
          summary: "The certificate of {{ $labels.instance }} has expired, or will within five minutes."
      - alert: ProconsulAuthorityExpiresSoon
        expr: consul_agent_tls_ca_expiry < 30 * 86400 or consul_mesh_active_root_ca_expiry < 30 * 86400
        labels: { severity: warning }
        annotations:
          summary: "A certificate authority of {{ $labels.instance }} expires within 30 days."
      - alert: ProconsulMetricsSinkFailing
        expr: increase(consul_telemetry_sink_failed[5m]) > 5
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot send metrics to {{ $labels.sink }}."
