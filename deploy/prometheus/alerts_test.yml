# Each alert fires for the instance `bad` and not for `good`: promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="linkstead",instance="bad"}', values: 0x30 }
      - { series: 'up{job="linkstead",instance="good"}', values: 1x18 0 0 1x10 }
    alert_rule_test:
      - alertname: LinksteadNodeDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad does not respond. Check its log and exit code." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_stalled_threads{job="linkstead",instance="bad",code="game"}', values: 1x30 }
      - { series: 'linkstead_stalled_threads{job="linkstead",instance="good",code="game"}', values: 0x30 }
    alert_rule_test:
      - alertname: LinksteadThreadStalled
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: linkstead, instance: bad, code: game }
            exp_annotations: { summary: "bad has a thread that makes no progress. Its log names the thread; restart the node." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_certificate_expires_seconds{job="linkstead",instance="bad"}', values: 86400x30 }
      - { series: 'linkstead_certificate_expires_seconds{job="linkstead",instance="good"}', values: 2592000x30 }
    alert_rule_test:
      - alertname: LinksteadCertificateExpiring
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad has a certificate that expires within 14 days. Issue a new one; the node reloads it." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_tls_reload_failed_total{job="linkstead",instance="bad"}', values: 0+5x30 }
      - { series: 'linkstead_tls_reload_failed_total{job="linkstead",instance="good"}', values: 3x30 }
    alert_rule_test:
      - alertname: LinksteadCertificateReloadFailed
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad failed to reload a certificate. See the warnings in its /status." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_directory_unreachable{job="linkstead",instance="bad"}', values: 1x30 }
      - { series: 'linkstead_directory_unreachable{job="linkstead",instance="good"}', values: 0x30 }
    alert_rule_test:
      - alertname: LinksteadNodeUnreachable
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad cannot connect to an advertised address. Its log names the node; check node.host and the firewall." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_raft_leaderless{job="linkstead",instance="bad"}', values: 1x30 }
      - { series: 'linkstead_raft_leaderless{job="linkstead",instance="good"}', values: 0x19 1 0x10 }
    alert_rule_test:
      - alertname: LinksteadRaftLeaderless
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad knows of no Raft leader. Run linkstead raft status at the other members." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_raft_members_silent{job="linkstead",instance="bad"}', values: 1x30 }
      - { series: 'linkstead_raft_members_silent{job="linkstead",instance="good"}', values: 0x18 1 1 0x10 }
    alert_rule_test:
      - alertname: LinksteadRaftMemberSilent
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad leads a Raft group with a failed member. linkstead raft status names the member." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_raft_disk_full{job="linkstead",instance="bad"}', values: 1x30 }
      - { series: 'linkstead_raft_disk_full{job="linkstead",instance="good"}', values: 0x30 }
    alert_rule_test:
      - alertname: LinksteadRaftDiskFull
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad rejects Raft entries because its disk is full. Free space on its disk." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_raft_write_seconds_bucket{le="0.05",job="linkstead",instance="bad"}', values: 0x30 }
      - { series: 'linkstead_raft_write_seconds_bucket{le="0.05",job="linkstead",instance="good"}', values: 0+100x30 }
      - { series: 'linkstead_raft_write_seconds_bucket{le="10",job="linkstead",instance="bad"}', values: 0+100x30 }
      - { series: 'linkstead_raft_write_seconds_bucket{le="10",job="linkstead",instance="good"}', values: 0+100x30 }
      - { series: 'linkstead_raft_write_seconds_bucket{le="+Inf",job="linkstead",instance="bad"}', values: 0+100x30 }
      - { series: 'linkstead_raft_write_seconds_bucket{le="+Inf",job="linkstead",instance="good"}', values: 0+100x30 }
    alert_rule_test:
      - alertname: LinksteadRaftDiskSlow
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad writes its Raft log slowly. Check its disk." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_arbiter_evicted_total{job="linkstead",instance="bad"}', values: 0+5x30 }
      - { series: 'linkstead_arbiter_evicted_total{job="linkstead",instance="good"}', values: 3x30 }
    alert_rule_test:
      - alertname: LinksteadProviderEvicted
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad evicted a provider. Its log names the provider and the cause." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_linkd_refused_total{code="NO_PROVIDER",job="linkstead",instance="bad"}', values: 0+5x30 }
      - { series: 'linkstead_linkd_refused_total{code="NO_PROVIDER",job="linkstead",instance="good"}', values: 3x30 }
    alert_rule_test:
      - alertname: LinksteadNoProvider
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad has no provider for a module. Run linkstead status." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_linkd_turned_away_total{cause="too_many_connections",job="linkstead",instance="bad"}', values: 0+5x30 }
      - { series: 'linkstead_linkd_turned_away_total{cause="too_many_connections",job="linkstead",instance="good"}', values: 3x30 }
    alert_rule_test:
      - alertname: LinksteadConnectionLimit
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad rejects clients at linkd.connections_max. Add gateways." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_accept_errors_total{job="linkstead",instance="bad"}', values: 0+5x30 }
      - { series: 'linkstead_accept_errors_total{job="linkstead",instance="good"}', values: 3x30 }
    alert_rule_test:
      - alertname: LinksteadOutOfFileDescriptors
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad failed to accept connections. Raise its limit of open files." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_provider_refused_total{code="BUSY",job="linkstead",instance="bad"}', values: 0+50x30 }
      - { series: 'linkstead_provider_refused_total{code="BUSY",job="linkstead",instance="good"}', values: 0+1x30 }
      - { series: 'linkstead_provider_requests_total{job="linkstead",instance="bad"}', values: 0+1000x30 }
      - { series: 'linkstead_provider_requests_total{job="linkstead",instance="good"}', values: 0+1000x30 }
    alert_rule_test:
      - alertname: LinksteadProviderOverloaded
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad sheds more than 1 % of its requests. Add providers, or look for slow handlers." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_provider_panics_total{job="linkstead",instance="bad"}', values: 0+5x30 }
      - { series: 'linkstead_provider_panics_total{job="linkstead",instance="good"}', values: 3x30 }
    alert_rule_test:
      - alertname: LinksteadHandlerPanics
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad has a handler that panics. Its log names the protocol." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_records_failing{job="linkstead",instance="bad"}', values: 1x30 }
      - { series: 'linkstead_records_failing{job="linkstead",instance="good"}', values: 0x30 }
    alert_rule_test:
      - alertname: LinksteadStorageFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad cannot write its records. Check the database; its /status gives the cause." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_records_without_lease{job="linkstead",instance="bad"}', values: 1x30 }
      - { series: 'linkstead_records_without_lease{job="linkstead",instance="good"}', values: 0x19 1 0x10 }
    alert_rule_test:
      - alertname: LinksteadProviderWithoutLease
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad cannot commit without the global cache. Check the global cache and the network." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_records_lost_commits_total{job="linkstead",instance="bad"}', values: 0+5x30 }
      - { series: 'linkstead_records_lost_commits_total{job="linkstead",instance="good"}', values: 3x30 }
    alert_rule_test:
      - alertname: LinksteadCommitsLost
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad lost grouped commits with its lease. See its log and that of the global cache." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_records_outbox_failing{job="linkstead",instance="bad"}', values: 1x30 }
      - { series: 'linkstead_records_outbox_failing{job="linkstead",instance="good"}', values: 0x30 }
    alert_rule_test:
      - alertname: LinksteadOutboxFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad fails to deliver outbox entries. linkstead status --json gives the cause." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_timer_failures_total{timer="t",job="linkstead",instance="bad"}', values: 0+5x30 }
      - { series: 'linkstead_timer_failures_total{timer="t",job="linkstead",instance="good"}', values: 3x30 }
    alert_rule_test:
      - alertname: LinksteadTimersFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad fails to fire timers. Its log names the timer." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_job_failures_total{job_kind="bad",job="linkstead",instance="a"}', values: 0+1x30 }
      - { series: 'linkstead_job_failures_total{job_kind="good",job="linkstead",instance="a"}', values: 3x30 }
    alert_rule_test:
      - alertname: LinksteadJobsFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, job_kind: bad }
            exp_annotations: { summary: "A job bad keeps failing. linkstead record jobs gives the cause." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_match_ended_total{type="t",cause="damaged",job="linkstead",instance="bad"}', values: 0x15 1x15 }
      - { series: 'linkstead_match_ended_total{type="t",cause="hash_mismatch",job="linkstead",instance="bad"}', values: 0x15 1x15 }
      - { series: 'linkstead_match_ended_total{type="t",cause="damaged",job="linkstead",instance="good"}', values: 3x30 }
      - { series: 'linkstead_match_ended_total{type="t",cause="panic",job="linkstead",instance="good"}', values: 0x15 1x15 }
    alert_rule_test:
      - alertname: LinksteadMatchDamaged
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: linkstead, instance: bad, type: t, cause: damaged }
            exp_annotations: { summary: "bad failed to recover a t match: damaged. Its log names the match, whose data is retained. Run linkstead match replay." }
          - exp_labels: { severity: critical, job: linkstead, instance: bad, type: t, cause: hash_mismatch }
            exp_annotations: { summary: "bad failed to recover a t match: hash_mismatch. Its log names the match, whose data is retained. Run linkstead match replay." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_match_ended_total{type="t",cause="panic",job="linkstead",instance="bad"}', values: 0x15 1x15 }
      - { series: 'linkstead_match_ended_total{type="t",cause="panic",job="linkstead",instance="good"}', values: 3x30 }
      - { series: 'linkstead_match_ended_total{type="t",cause="finished",job="linkstead",instance="good"}', values: 0x15 1x15 }
      - { series: 'linkstead_match_ended_total{type="t",cause="abandoned",job="linkstead",instance="good"}', values: 0x15 1x15 }
      - { series: 'linkstead_match_ended_total{type="t",cause="damaged",job="linkstead",instance="good"}', values: 0x15 1x15 }
      - { series: 'linkstead_match_ended_total{type="t",cause="hash_mismatch",job="linkstead",instance="good"}', values: 0x15 1x15 }
    alert_rule_test:
      - alertname: LinksteadMatchAborted
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad, type: t, cause: panic }
            exp_annotations: { summary: "bad aborted a t match: panic. Its log names the match. Run linkstead match show." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_match_host_slow{type="t",job="linkstead",instance="bad"}', values: 1x30 }
      - { series: 'linkstead_match_host_slow{type="t",job="linkstead",instance="good"}', values: 0x19 1 0x9 }
    alert_rule_test:
      - alertname: LinksteadMatchHostSlow
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad, type: t }
            exp_annotations: { summary: "bad replies late or cannot commit, and takes no new t matches. Find the slow phase in linkstead_match_tick_seconds; add hosts or check the database. If the ticks are on time, add linkds." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_match_orphans{type="t",job="linkstead",instance="bad"}', values: 2x30 }
      - { series: 'linkstead_match_orphans{type="t",job="linkstead",instance="good"}', values: 0x19 2 0x9 }
    alert_rule_test:
      - alertname: LinksteadMatchOrphaned
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: linkstead, instance: bad, type: t }
            exp_annotations: { summary: "bad finds t matches without a host. Run linkstead match list, and start a host of their region and build before provider.matches.orphan_timeout." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_match_failed_deliveries_total{type="t",job="linkstead",instance="bad"}', values: 0+5x30 }
      - { series: 'linkstead_match_failed_deliveries_total{type="t",job="linkstead",instance="good"}', values: 0x18 1x11 }
    alert_rule_test:
      - alertname: LinksteadMatchDeliveriesFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad, type: t }
            exp_annotations: { summary: "bad fails to deliver the events or results of t matches, so rewards are delayed. Its log gives the cause; check the game's hooks and the database." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_match_failed_snapshots_total{type="t",job="linkstead",instance="bad"}', values: 0+5x30 }
      - { series: 'linkstead_match_failed_snapshots_total{type="t",job="linkstead",instance="good"}', values: 0x18 1x11 }
    alert_rule_test:
      - alertname: LinksteadMatchSnapshotsFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad, type: t }
            exp_annotations: { summary: "bad fails to write snapshots of t matches, so recoveries take longer. Its log gives the cause; check the snapshot size and the database." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_match_running{type="t",job="linkstead",instance="bad"}', values: 90x30 }
      - { series: 'linkstead_match_running{type="t",job="linkstead",instance="good"}', values: 20x30 }
      - { series: 'linkstead_match_running{type="t",job="linkstead",instance="idle"}', values: 0x30 }
      - { series: 'linkstead_match_running{type="few",job="linkstead",instance="good"}', values: 9x30 }
      - { series: 'linkstead_match_running{type="few",job="linkstead",instance="bad"}', values: 0x30 }
      - { series: 'linkstead_match_running{type="few",job="linkstead",instance="idle"}', values: 0x30 }
    alert_rule_test:
      - alertname: LinksteadMatchHostsUnbalanced
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad, type: t }
            exp_annotations: { summary: "bad runs more than twice the mean number of t matches. Check the other hosts in linkstead match list; move matches with linkstead match handover." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_control_ownership_drift{job="linkstead",instance="bad"}', values: 1x30 }
      - { series: 'linkstead_control_ownership_drift{job="linkstead",instance="good"}', values: 0x18 1 0x10 }
    alert_rule_test:
      - alertname: LinksteadControlOwnershipDrift
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad finds agents whose owner in the registry differs from their connection, so calls to them may fail. See the console's topology, and check that every instance reaches the registry." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_control_store_errors_total{job="linkstead",instance="bad"}', values: 0+5x30 }
      - { series: 'linkstead_control_store_errors_total{job="linkstead",instance="good"}', values: 0x18 1x11 }
    alert_rule_test:
      - alertname: LinksteadControlStoreErrors
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad fails to reach the control plane's store, so logins and calls fail. Its log gives the cause; check the server in control.registry.url." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_control_dead_letters_total{job="linkstead",instance="bad"}', values: 0x15 1x14 }
      - { series: 'linkstead_control_dead_letters_total{job="linkstead",instance="good"}', values: 0x2 1x27 }
    alert_rule_test:
      - alertname: LinksteadControlDeadLetters
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad gave up on a task after its last attempt. Retry or dismiss it in the console's dead-letter list." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_timer_scan_failures_total{job="linkstead",instance="bad",timer="ripe"}', values: 0+5x30 }
      - { series: 'linkstead_timer_scan_failures_total{job="linkstead",instance="good",timer="ripe"}', values: 3x30 }
    alert_rule_test:
      - alertname: LinksteadTimerScanFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: linkstead, instance: bad, timer: ripe }
            exp_annotations: { summary: "bad cannot read the due ripe timers, so they do not fire. Its log gives the cause; check the database." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_ledger_mismatches_total{job="linkstead",instance="bad"}', values: 0x15 1x15 }
      - { series: 'linkstead_ledger_mismatches_total{job="linkstead",instance="good"}', values: 0x30 }
    alert_rule_test:
      - alertname: LinksteadLedgerMismatch
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad has found a mismatch in the ledger. Its log and the function economy.last_audit name the holders; compare their records with a backup." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_match_failed_restores_total{job="linkstead",instance="bad",type="Race"}', values: 0x15 1x15 }
      - { series: 'linkstead_match_failed_restores_total{job="linkstead",instance="good",type="Race"}', values: 0x30 }
    alert_rule_test:
      - alertname: LinksteadMatchRestoreFailed
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad, type: Race }
            exp_annotations: { summary: "bad failed to restore a Race match, and leaves it to other hosts. Its log gives the cause; change BUILD whenever the state or the rules change." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_purchase_notifications_total{job="linkstead",instance="a",store="google",outcome="rejected"}', values: 0x10 1x20 }
      - { series: 'linkstead_purchase_notifications_total{job="linkstead",instance="a",store="google",outcome="accepted"}', values: 0x30 }
      - { series: 'linkstead_purchase_notifications_total{job="linkstead",instance="a",store="apple",outcome="rejected"}', values: 0x10 1x20 }
      - { series: 'linkstead_purchase_notifications_total{job="linkstead",instance="b",store="apple",outcome="accepted"}', values: 0+1x30 }
    alert_rule_test:
      - alertname: LinksteadStoreNotificationsRefused
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, store: google }
            exp_annotations: { summary: "linkstead has accepted no notification of the store google for an hour, and has refused some, so refunds may be lost. The log gives the cause; check the root, audience, sender and package name." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_zone_restarts_total{type="t",job="linkstead",instance="bad"}', values: 0x15 1x15 }
      - { series: 'linkstead_zone_restarts_total{type="t",job="linkstead",instance="good"}', values: 3x30 }
    alert_rule_test:
      - alertname: LinksteadZoneRestarted
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad, type: t }
            exp_annotations: { summary: "bad restarted a t zone after a failure of its rules. Its log names the zone and the cause; fix the rules, and roll the build out." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_zone_failures_total{type="t",job="linkstead",instance="bad"}', values: 0x15 1x15 }
      - { series: 'linkstead_zone_failures_total{type="t",job="linkstead",instance="good"}', values: 3x30 }
    alert_rule_test:
      - alertname: LinksteadZoneFailed
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: linkstead, instance: bad, type: t }
            exp_annotations: { summary: "bad closed a t zone after failures, and sent its players back. Its log names the zone and the cause; fix the rules, or start a host of its build." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_zone_crossings_total{type="t",outcome="stranded",job="linkstead",instance="bad"}', values: 0x15 1x15 }
      - { series: 'linkstead_zone_crossings_total{type="t",outcome="stranded",job="linkstead",instance="good"}', values: 3x30 }
      - { series: 'linkstead_zone_crossings_total{type="t",outcome="arrived",job="linkstead",instance="good"}', values: 0+5x30 }
    alert_rule_test:
      - alertname: LinksteadZonePlayersStranded
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad, type: t, outcome: stranded }
            exp_annotations: { summary: "bad logged players out because no t zone took them. Look for full, closed and orphaned zones in linkstead zone list." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_zone_messages_dropped_total{type="t",cause="set_aside",job="linkstead",instance="bad"}', values: 0x15 1x15 }
      - { series: 'linkstead_zone_messages_dropped_total{type="t",cause="set_aside",job="linkstead",instance="good"}', values: 3x30 }
    alert_rule_test:
      - alertname: LinksteadZoneMessagesDropped
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad, type: t, cause: set_aside }
            exp_annotations: { summary: "bad did not apply messages to a t zone: set_aside. Its log names the zone; run linkstead zone show." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_zone_events_set_aside_total{type="t",job="linkstead",instance="bad"}', values: 0x15 1x15 }
      - { series: 'linkstead_zone_events_set_aside_total{type="t",job="linkstead",instance="good"}', values: 3x30 }
    alert_rule_test:
      - alertname: LinksteadZoneEventSetAside
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad, type: t }
            exp_annotations: { summary: "The game refused an event of a t zone. Run linkstead zone events, and apply or drop it." }
  - interval: 1m
    input_series:
      - { series: 'linkstead_mesh_nodes_not_online{job="linkstead",instance="bad"}', values: 0x15 1x15 }
      - { series: 'linkstead_mesh_nodes_not_online{job="linkstead",instance="good"}', values: 0x18 1 1 0x10 }
    alert_rule_test:
      - alertname: LinksteadMeshPeerLost
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: linkstead, instance: bad }
            exp_annotations: { summary: "bad has lost a mesh peer, so calls to that node fail. Its log names the peer; check that node and the network." }
