// The types of the JSON that the hub sends to the dashboard. `hub/edge/src/dashboard/` writes it.

/**
 * @typedef {{ hub: number, role: string, reachable: boolean, http: string, grpc: string, version: string, lag: number | null,
 *   replicating: boolean | null, rtt_us: number | null, clock_ahead_ms: number | null, free_bytes: number | null,
 *   is_short_of_disk: boolean }} Hub
 *
 * @typedef {{ peer: number, name: string, owner: string, connected_to_hub: number | null, away_ms: number | null,
 *   state: string, proven: boolean, suspended_ms: number, breach: string, copied: boolean, requests_per_minute: number,
 *   forums: number, primaries: number, joining: number, disk_bytes: number, free_bytes: number | null,
 *   is_short_of_disk: boolean, anchor_of: number | null, archive_only: boolean, keeps_archive: boolean,
 *   files_to_move: number }} Peer
 *
 * @typedef {{ forum: number, key: string | null, primary: number, epoch: number, replicas: number[], joining: number[],
 *   live: number[], replicas_wanted: number, below_for_ms: number | null, has_gap: boolean, open_tasks: number,
 *   tasks_per_minute: number, reads_per_minute: number }} Forum
 * @typedef {{ forums: Forum[], more: boolean }} ForumPage
 *
 * @typedef {{ invitation: number, forum: number, target: number, replaces: number | null, stage: string,
 *   bytes_done: number, bytes_total: number, waits_for: string }} Migration
 *
 * @typedef {{ peer: number, at_ms: number, times: number, forum: number | null, rule: string, details: string,
 *   against: number[], proven: boolean }} Evidence
 *
 * @typedef {{ state: 'ok' | 'warning' | 'down', working: string, is_safe: boolean, loss: string, next_step: string,
 *   next: string, sites: number, volunteers: number, volunteers_connected: number, encryption?: string[], has_downloads: boolean,
 *   volunteers_read: string, public_url: string, new_server: string }} Overview
 *
 * @typedef {{ kind: string, urgency: string, subject: string, text: string,
 *   remedy: { action: string, command: string, peer: number } | null }} Problem
 *
 * @typedef {{ name: string, about: string, hub: number, state: string, success_age_ms: number | null, last_error: string,
 *   error_age_ms: number | null }} Duty
 *
 * @typedef {{ peer: number, condition: string, at_ms: number | null, bytes: number, failure: string }} ArchiveCopy
 *
 * @typedef {{ anchor_bytes: number, anchor_room_bytes: number | null, volunteer_only_bytes: number,
 *   volunteer_room_bytes: number | null, unreachable_bytes: number, unreachable_forums: number,
 *   unreachable_files: number }} Storage
 *
 * @typedef {{ id: string, name: string, desk: boolean, owner: string | null, forums: number, confined: boolean,
 *   mail: boolean, origins: string[], embed: string }} Site
 *
 * @typedef {{ code: number, owner: string, state: string, uses: number, peers: number[], made_at_ms: number,
 *   expires_at_ms: number }} Invitation
 * @typedef {{ code: number, join_code: string, link: string, expires_at_ms: number, is_local: boolean }} NewInvitation
 *
 * @typedef {{ forum: number, what: string, peer: number, replaces: number | null, why: string, held_back: boolean }} Step
 * @typedef {{ forum: number, needs: string, obstacles: { peer: number, why: string }[], others: number }} Blocked
 * @typedef {{ steps: Step[], steps_left_out: number, blocked: Blocked[], blocked_total: number, by_hand: boolean }} Plan
 *
 * @typedef {{ now_ms: number, interval_ms: number, samples: ({ at_ms: number } & Record<string, number | null>)[] }} History
 */

/**
 * @typedef {object} Summary
 * @property {number} answered_by
 * @property {number | null} leader
 * @property {number} open_tasks
 * @property {number} forums
 * @property {number} sessions
 * @property {number | null} backup_age_ms
 * @property {Overview} overview
 * @property {{ ready: boolean, quorum: boolean, problems: string[], problem_details: Problem[], refused: object[],
 *   duties: Duty[] } | null} health
 * @property {{ on: boolean, copies: ArchiveCopy[] }} archive
 * @property {{ id: number, at_ms: number, level: 'good' | 'info' | 'warning', text: string }[]} events
 * @property {Storage | null} storage
 * @property {{ sends_mail: boolean, for_mail: number, for_webhooks: number } | null} outbox
 * @property {Hub[]} hubs
 * @property {Peer[]} peers
 * @property {number} peers_left_out
 * @property {Migration[]} migrations
 * @property {boolean} more_migrations
 * @property {Evidence[]} evidence
 * @property {boolean} more_evidence
 * @property {{ hub: number, readers: number, kept: number, refused: number } | null} moved
 */

export {};
