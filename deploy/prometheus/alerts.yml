# Alert rules for nodes that are scraped as the job `linkstead`. See docs/guides/operating.md#alerts.
groups:
  - name: linkstead
    rules:
      - alert: LinksteadNodeDown
        expr: up{job="linkstead"} == 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not respond. Check its log and exit code."
      - alert: LinksteadThreadStalled
        expr: linkstead_stalled_threads > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has a thread that makes no progress. Its log names the thread; restart the node."
      - alert: LinksteadCertificateExpiring
        expr: linkstead_certificate_expires_seconds < 14 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has a certificate that expires within 14 days. Issue a new one; the node reloads it."
      - alert: LinksteadCertificateReloadFailed
        expr: increase(linkstead_tls_reload_failed_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} failed to reload a certificate. See the warnings in its /status."
      - alert: LinksteadNodeUnreachable
        expr: linkstead_directory_unreachable > 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot connect to an advertised address. Its log names the node; check node.host and the firewall."
      - alert: LinksteadMeshPeerLost
        expr: linkstead_mesh_nodes_not_online > 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has lost a mesh peer, so calls to that node fail. Its log names the peer; check that node and the network."
      - alert: LinksteadRaftLeaderless
        expr: linkstead_raft_leaderless > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows of no Raft leader. Run linkstead raft status at the other members."
      - alert: LinksteadRaftMemberSilent
        expr: linkstead_raft_members_silent > 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} leads a Raft group with a failed member. linkstead raft status names the member."
      - alert: LinksteadRaftDiskFull
        expr: linkstead_raft_disk_full > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} rejects Raft entries because its disk is full. Free space on its disk."
      - alert: LinksteadRaftDiskSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(linkstead_raft_write_seconds_bucket[5m]))) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} writes its Raft log slowly. Check its disk."
      - alert: LinksteadProviderEvicted
        expr: increase(linkstead_arbiter_evicted_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} evicted a provider. Its log names the provider and the cause."
      - alert: LinksteadNoProvider
        expr: sum by (job, instance) (rate(linkstead_linkd_refused_total{code="NO_PROVIDER"}[2m])) > 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no provider for a module. Run linkstead status."
      - alert: LinksteadConnectionLimit
        expr: sum by (job, instance) (rate(linkstead_linkd_turned_away_total{cause="too_many_connections"}[2m])) > 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} rejects clients at linkd.connections_max. Add gateways."
      - alert: LinksteadOutOfFileDescriptors
        expr: increase(linkstead_accept_errors_total[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} failed to accept connections. Raise its limit of open files."
      - alert: LinksteadProviderOverloaded
        expr: >-
          sum by (job, instance) (rate(linkstead_provider_refused_total{code="BUSY"}[2m]))
          > 0.01 * sum by (job, instance) (rate(linkstead_provider_requests_total[2m]))
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} sheds more than 1 % of its requests. Add providers, or look for slow handlers."
      - alert: LinksteadHandlerPanics
        expr: increase(linkstead_provider_panics_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has a handler that panics. Its log names the protocol."
      - alert: LinksteadStorageFailing
        expr: linkstead_records_failing > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot write its records. Check the database; its /status gives the cause."
      - alert: LinksteadProviderWithoutLease
        expr: linkstead_records_without_lease > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot commit without the global cache. Check the global cache and the network."
      - alert: LinksteadCommitsLost
        expr: increase(linkstead_records_lost_commits_total[10m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} lost grouped commits with its lease. See its log and that of the global cache."
      - alert: LinksteadOutboxFailing
        expr: linkstead_records_outbox_failing > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} fails to deliver outbox entries. linkstead status --json gives the cause."
      - alert: LinksteadTimersFailing
        expr: sum by (job, instance) (rate(linkstead_timer_failures_total[5m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} fails to fire timers. Its log names the timer."
      - alert: LinksteadJobsFailing
        expr: sum by (job, job_kind) (rate(linkstead_job_failures_total[5m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A job {{ $labels.job_kind }} keeps failing. linkstead record jobs gives the cause."
      - alert: LinksteadTimerScanFailing
        expr: rate(linkstead_timer_scan_failures_total[2m]) > 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot read the due {{ $labels.timer }} timers, so they do not fire. Its log gives the cause; check the database."
      - alert: LinksteadLedgerMismatch
        expr: increase(linkstead_ledger_mismatches_total[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has found a mismatch in the ledger. Its log and the function economy.last_audit name the holders; compare their records with a backup."
      # Any caller can cause a rejection, so a store with accepted notifications is set up correctly.
      - alert: LinksteadStoreNotificationsRefused
        expr: >-
          sum by (job, store) (increase(linkstead_purchase_notifications_total{outcome=~"rejected|other_app|failed"}[1h])) > 0
          unless sum by (job, store) (increase(linkstead_purchase_notifications_total{outcome="accepted"}[1h])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has accepted no notification of the store {{ $labels.store }} for an hour, and has refused some, so refunds may be lost. The log gives the cause; check the root, audience, sender and package name."
      - alert: LinksteadMatchDamaged
        expr: increase(linkstead_match_ended_total{cause=~"damaged|hash_mismatch"}[10m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} failed to recover a {{ $labels.type }} match: {{ $labels.cause }}. Its log names the match, whose data is retained. Run linkstead match replay."
      - alert: LinksteadMatchRestoreFailed
        expr: increase(linkstead_match_failed_restores_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} failed to restore a {{ $labels.type }} match, and leaves it to other hosts. Its log gives the cause; change BUILD whenever the state or the rules change."
      - alert: LinksteadMatchAborted
        expr: increase(linkstead_match_ended_total{cause!~"finished|abandoned|damaged|hash_mismatch"}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} aborted a {{ $labels.type }} match: {{ $labels.cause }}. Its log names the match. Run linkstead match show."
      - alert: LinksteadMatchHostSlow
        expr: linkstead_match_host_slow > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} replies late or cannot commit, and takes no new {{ $labels.type }} matches. Find the slow phase in linkstead_match_tick_seconds; add hosts or check the database. If the ticks are on time, add linkds."
      - alert: LinksteadMatchOrphaned
        expr: linkstead_match_orphans > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} finds {{ $labels.type }} matches without a host. Run linkstead match list, and start a host of their region and build before provider.matches.orphan_timeout."
      - alert: LinksteadMatchDeliveriesFailing
        expr: rate(linkstead_match_failed_deliveries_total[2m]) > 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} fails to deliver the events or results of {{ $labels.type }} matches, so rewards are delayed. Its log gives the cause; check the game's hooks and the database."
      - alert: LinksteadMatchSnapshotsFailing
        expr: rate(linkstead_match_failed_snapshots_total[2m]) > 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} fails to write snapshots of {{ $labels.type }} matches, so recoveries take longer. Its log gives the cause; check the snapshot size and the database."
      - alert: LinksteadMatchHostsUnbalanced
        expr: >-
          (linkstead_match_running > 10)
          > on (job, type) group_left () 2 * avg by (job, type) (linkstead_match_running)
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} runs more than twice the mean number of {{ $labels.type }} matches. Check the other hosts in linkstead match list; move matches with linkstead match handover."
      - alert: LinksteadZoneRestarted
        expr: increase(linkstead_zone_restarts_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} restarted a {{ $labels.type }} zone after a failure of its rules. Its log names the zone and the cause; fix the rules, and roll the build out."
      - alert: LinksteadZoneFailed
        expr: increase(linkstead_zone_failures_total[10m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} closed a {{ $labels.type }} zone after failures, and sent its players back. Its log names the zone and the cause; fix the rules, or start a host of its build."
      - alert: LinksteadZonePlayersStranded
        expr: increase(linkstead_zone_crossings_total{outcome="stranded"}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} logged players out because no {{ $labels.type }} zone took them. Look for full, closed and orphaned zones in linkstead zone list."
      - alert: LinksteadZoneEventSetAside
        expr: increase(linkstead_zone_events_set_aside_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "The game refused an event of a {{ $labels.type }} zone. Run linkstead zone events, and apply or drop it."
      - alert: LinksteadZoneMessagesDropped
        expr: increase(linkstead_zone_messages_dropped_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} did not apply messages to a {{ $labels.type }} zone: {{ $labels.cause }}. Its log names the zone; run linkstead zone show."
      - alert: LinksteadControlOwnershipDrift
        expr: linkstead_control_ownership_drift > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} finds agents whose owner in the registry differs from their connection, so calls to them may fail. See the console's topology, and check that every instance reaches the registry."
      - alert: LinksteadControlStoreErrors
        expr: rate(linkstead_control_store_errors_total[2m]) > 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} fails to reach the control plane's store, so logins and calls fail. Its log gives the cause; check the server in control.registry.url."
      - alert: LinksteadControlDeadLetters
        expr: increase(linkstead_control_dead_letters_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} gave up on a task after its last attempt. Retry or dismiss it in the console's dead-letter list."
