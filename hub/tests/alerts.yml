# Whether alerts fire on their faults, and keep still while all is well: `promtool test rules hub/tests/alerts.yml`, a part of
# `make verify`. That hubs tell these metrics, hub/tests/hub/health.rs shows; `make alerts` has most fire on faults that are real.
rule_files: [../monitoring/alerts.yml]
evaluation_interval: 5m

tests:
  - name: all is well
    interval: 1m
    input_series:
      - { series: 'up{job="loop", instance="h1"}', values: "1x180" }
      - { series: 'loop_ready{instance="h1"}', values: "1x180" }
      - { series: 'loop_problems{instance="h1", urgency="urgent"}', values: "0x180" }
      - { series: 'loop_problems{instance="h1", urgency="not_urgent"}', values: "0x180" }
      - { series: 'loop_hubs{instance="h1"}', values: "3x180" }
      - { series: 'loop_hubs_reachable{instance="h1"}', values: "3x180" }
      - { series: 'loop_hubs_replicating{instance="h1"}', values: "3x180" }
      - { series: 'loop_hubs_may_fail{instance="h1"}', values: "1x180" }
      - { series: 'loop_committing{instance="h1"}', values: "1x180" }
      - { series: 'loop_forums{instance="h1", live="0"}', values: "0x180" }
      - { series: 'loop_forums_under_replicated_overdue{instance="h1"}', values: "0x180" }
      - { series: 'loop_forums_with_gap{instance="h1"}', values: "0x180" }
      - { series: 'loop_peers{instance="h1"}', values: "10x180" }
      - { series: 'loop_peers_connected{instance="h1"}', values: "7x180" }
      - { series: 'loop_disk_short{instance="h1"}', values: "0x180" }
      - { series: 'loop_disk_free_bytes{instance="h1"}', values: "100000000000-1000000x180" }
      - { series: 'loop_clock_ahead_seconds{instance="h1"}', values: "0x180" }
      - { series: 'loop_http_requests_total{instance="h1", endpoint="search", status="2xx"}', values: "0+100x180" }
      - { series: 'loop_http_requests_total{instance="h1", endpoint="search", status="5xx"}', values: "0+1x180" }
      - { series: 'loop_http_requests_total{instance="h1", endpoint="readyz", status="5xx"}', values: "0+100x180" }
      - { series: 'loop_held{instance="h1", what="forums"}', values: "1000x180" }
      - { series: 'loop_held_limit{instance="h1", what="forums"}', values: "1000000x180" }
      - { series: 'loop_peer_breaches_total{instance="h1"}', values: "4x180" }
      - { series: 'loop_mails_total{instance="h1", outcome="refused"}', values: "2x180" }
    promql_expr_test:
      - { expr: "count(ALERTS) or vector(0)", eval_time: 3h, exp_samples: [{ labels: "{}", value: 0 }] }

  - name: status reports two problems that last and one that passes
    interval: 1m
    input_series:
      - { series: 'loop_ready{instance="h1"}', values: "1x20" }
      - { series: 'loop_problems{instance="h1", urgency="urgent"}', values: "1x20" }
      - { series: 'loop_problems{instance="h1", urgency="not_urgent"}', values: "1x20" }
      - { series: 'loop_problems{instance="h2", urgency="urgent"}', values: "1x10 0x9" }
    promql_expr_test:
      - expr: 'count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[20m]))'
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="LoopStatusReportsProblems"}', value: 2 }

  - name: a hub answers but does not replicate
    interval: 1m
    input_series:
      - { series: 'loop_ready{instance="h1"}', values: "1x10" }
      - { series: 'loop_committing{instance="h1"}', values: "1x10" }
      - { series: 'loop_hubs{instance="h1"}', values: "3x10" }
      - { series: 'loop_hubs_reachable{instance="h1"}', values: "3x10" }
      - { series: 'loop_hubs_replicating{instance="h1"}', values: "2x10" }
      - { series: 'loop_hubs_may_fail{instance="h1"}', values: "0x10" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="LoopHubNotReplicating"}', value: 1 }
          - { labels: '{alertname="LoopNoSpareHub"}', value: 1 }

  - name: nothing is well
    interval: 1m
    input_series:
      - { series: 'up{job="loop", instance="h1"}', values: "0x180" }
      - { series: 'loop_ready{instance="h1"}', values: "0x180" }
      - { series: 'loop_hubs{instance="h1"}', values: "3x180" }
      - { series: 'loop_hubs_reachable{instance="h1"}', values: "2x180" }
      - { series: 'loop_forums{instance="h1", live="0"}', values: "3x180" }
      - { series: 'loop_forums_under_replicated_overdue{instance="h1"}', values: "1x180" }
      - { series: 'loop_forums_with_gap{instance="h1"}', values: "1x180" }
      - { series: 'loop_peers{instance="h1"}', values: "10x180" }
      - { series: 'loop_peers_connected{instance="h1"}', values: "4x180" }
      - { series: 'loop_disk_short{instance="h1"}', values: "1x180" }
      - { series: 'loop_disk_free_bytes{instance="h1"}', values: "100000000000-100000000x180" }
      - { series: 'loop_clock_ahead_seconds{instance="h1"}', values: "-30x180" }
      - { series: 'loop_http_requests_total{instance="h1", endpoint="search", status="2xx"}', values: "0+100x180" }
      - { series: 'loop_http_requests_total{instance="h1", endpoint="search", status="5xx"}', values: "0+10x180" }
      - { series: 'loop_held{instance="h1", what="forums"}', values: "950000x180" }
      - { series: 'loop_held_limit{instance="h1", what="forums"}', values: "1000000x180" }
      # The first breach that there ever was.
      - { series: 'loop_peer_breaches_total{instance="h1"}', values: "_x170 1x10" }
      - { series: 'loop_mails_total{instance="h1", outcome="refused"}', values: "0+1x180" }
      - { series: 'loop_archive_behind{instance="h1"}', values: "1x180" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3h
        exp_samples:
          - { labels: '{alertname="LoopAnswersFail"}', value: 1 }
          - { labels: '{alertname="LoopArchiveBehind"}', value: 1 }
          - { labels: '{alertname="LoopClockWrong"}', value: 1 }
          - { labels: '{alertname="LoopDiskFillsUp"}', value: 1 }
          - { labels: '{alertname="LoopDiskShort"}', value: 1 }
          - { labels: '{alertname="LoopForumsLackCopies"}', value: 1 }
          - { labels: '{alertname="LoopForumsLackMessages"}', value: 1 }
          - { labels: '{alertname="LoopForumsUnreadable"}', value: 1 }
          - { labels: '{alertname="LoopHubNotReady"}', value: 1 }
          - { labels: '{alertname="LoopHubSilent"}', value: 1 }
          - { labels: '{alertname="LoopMailRefused"}', value: 1 }
          - { labels: '{alertname="LoopNearlyFull"}', value: 1 }
          - { labels: '{alertname="LoopNoSpareHub"}', value: 1 }
          - { labels: '{alertname="LoopNobodyServes"}', value: 1 }
          - { labels: '{alertname="LoopPeerBrokeRule"}', value: 1 }
          - { labels: '{alertname="LoopPeersAway"}', value: 1 }
