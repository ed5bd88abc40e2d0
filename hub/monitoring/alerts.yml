# Alerts for Prometheus that asks hubs at --ops-listen, in a job called `loop`: see docs/operators/monitoring.md.
#
# `severity: page` is for what people notice now, `ticket` for what can wait until tomorrow. `hubctl status` says the same with
# names, and what to do.
groups:
  - name: loop
    rules:
      - alert: LoopHubSilent
        expr: up{job="loop"} == 0
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: "The hub at {{ $labels.instance }} does not answer"
          description: "Its group goes on while most hubs are there. Start it again; `loop-hub doctor` on its machine says what keeps it from it."

      - alert: LoopNobodyServes
        expr: sum(loop_ready) == 0 or absent(loop_ready)
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "No hub would serve a read and a write now"
          description: "People cannot chat. `hubctl status` says why."

      - alert: LoopHubNotReady
        expr: loop_ready == 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "The hub at {{ $labels.instance }} is not ready"
          description: "Load balancers leave it out. `hubctl --hub` with its address, `status`, says why."

      - alert: LoopNoSpareHub
        # The second line is for groups of two, and for hubs of versions that do not report loop_hubs_may_fail.
        expr: >-
          (loop_hubs > 2 and loop_hubs_may_fail == 0)
          or (loop_hubs > 1 and loop_hubs_reachable <= floor(loop_hubs / 2) + 1 and loop_hubs_reachable < loop_hubs)
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "One more hub may not fail"
          description: "As {{ $labels.instance }} sees it, only as many hubs replicate as a majority needs, or fewer. `hubctl status` names the hub or the link."

      - alert: LoopHubNotReplicating
        expr: loop_hubs_replicating < loop_hubs_reachable and loop_committing == 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "A hub answers, but the log does not reach its disk"
          description: "It does not count towards a majority. `hubctl status` names it, with its link and its lag."

      - alert: LoopForumsUnreadable
        expr: max(loop_forums{live="0"}) > 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $value }} forums cannot be read"
          description: "None of their peers is connected. `hubctl forums --unhealthy` names them; `hubctl status` says which peers must come back."

      - alert: LoopForumsLackMessages
        expr: max(loop_forums_with_gap) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} forums may lack some of what was written"
          description: "Only outdated copies were left of them. `hubctl status` names the peers that may have the rest: bring them back before their disks are erased."

      - alert: LoopForumsLackCopies
        expr: max(loop_forums_under_replicated_overdue) > 0
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} forums have had too few copies for long"
          description: "`hubctl plan` says what cannot be done about it, and why. More volunteers, or more room at those there are, would help."

      - alert: LoopPeersAway
        expr: max(loop_peers_connected) < max(loop_peers) / 2
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "Only {{ $value }} peers are connected, less than half"
          description: "Volunteers come and go, but not together. `hubctl peers` shows since when they are away: has something changed on the way to the hubs?"

      - alert: LoopDiskShort
        expr: loop_disk_short == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "The hub at {{ $labels.instance }} takes no new messages for lack of disk space"
          description: "Make room on the disk of its data folder, or on those of the other hubs: `hubctl status` says on which."

      - alert: LoopDiskFillsUp
        expr: predict_linear(loop_disk_free_bytes[6h], 3 * 86400) < 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "The disk of the hub at {{ $labels.instance }} is full in three days if this goes on"
          description: "Give it room before it takes no new messages (--min-free-mib)."

      - alert: LoopClockWrong
        expr: abs(loop_clock_ahead_seconds) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The clock of the hub at {{ $labels.instance }} is {{ $value | humanizeDuration }} off"
          description: "Harmless while the clocks of most hubs are right. Have it set by NTP."

      - alert: LoopAnswersFail
        expr: |
          sum by (instance) (rate(loop_http_requests_total{status="5xx", endpoint!~"readyz|check_status"}[5m]))
            / sum by (instance) (rate(loop_http_requests_total{endpoint!~"readyz|check_status"}[5m])) > 0.05
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $value | humanizePercentage }} of what the hub at {{ $labels.instance }} is asked fails"
          description: "Its log and `hubctl status` say why."

      - alert: LoopNearlyFull
        expr: >-
          loop_held{what=~"forums|peers|content_files|open_tasks|uploads|accounts|known_messages|edited_texts|sites|sites_bytes|tombstones|authors|message_ids|user_ids"}
          / loop_held_limit >= 0.8
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "There is hardly room for more {{ $labels.what }}"
          description: "What does not fit is refused. `hubctl bounds show` lists how much there may be, and `hubctl bounds set` changes most of it."

      - alert: LoopPeerBrokeRule
        # The second half is for hubs of versions whose counter does not start at zero.
        expr: increase(loop_peer_breaches_total[1h]) > 0 or (loop_peer_breaches_total > 0 unless loop_peer_breaches_total offset 1h)
        labels: { severity: ticket }
        annotations:
          summary: "A volunteer's machine has said what cannot be"
          description: "It is suspended, and nobody was shown what it said. `hubctl peers` names it: ask its owner."

      - alert: LoopArchiveBehind
        expr: loop_archive_behind > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "No peer has a current copy of the archive"
          description: "What is written now would be lost with the server. `hubctl archive status` says which peers are away, slow or full."

      - alert: LoopMailRefused
        expr: increase(loop_mails_total{outcome="refused"}[1h]) > 3
        labels: { severity: ticket }
        annotations:
          summary: "The mail server refuses mail of the hub at {{ $labels.instance }}"
          description: "People get no links to new passwords. The hub's log has what the server says; check --smtp-url and --mail-from."

      - alert: LoopStatusReportsProblems
        # This covers problems without a rule of their own. It is a ticket, so that a fault with such a rule does not page twice.
        expr: loop_problems{urgency=~"urgent|not_urgent"} > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The hub at {{ $labels.instance }} reports {{ $value }} problems ({{ $labels.urgency }})"
          description: "`hubctl --hub` with its address, `status`, names them and says what to do."
