// How the detectors' times depend on each other.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as times from '../../src/detection/times.ts'

/** One check sees the last bytes, and the next sends the ping. */
const SILENT_CONNECTION_MS = (times.UNANSWERED_CHECKS + 2) * times.CONNECTION_CHECK_MS
const BROKEN_ROUTE_MS = (times.MISSED_ROUNDS + times.BETTER_TICKS) * times.BEACON_MS
const SILENT_LEADER_MS = times.WRITE_RESPONSE_MS + times.WRITE_RETRY_MS
const NAMED_SLOW_MS = (times.SLOW_SCORE.named / times.SLOW_SCORE.late) * times.POLL_MS
const EXPIRY_MS = times.MISSED_LIMIT * times.POLL_MS

const RULES: readonly (readonly [rule: string, ms: number, is: '<' | '<=', otherMs: number])[] = [
  [
    'a mandate covers two writes that are not slow, and the pause between them',
    times.SLOW_WRITES * times.SLOW_WRITE_MS + times.SHARD_HEARTBEAT_MS,
    '<',
    times.MANDATE_MS,
  ],
  [
    'a leader leaves a frozen server and announces itself before its shard is due',
    SILENT_CONNECTION_MS + times.POLL_MS,
    '<',
    times.SILENT_MS.connected,
  ],
  [
    'a leader leaves a broken route and announces itself before its shard is due',
    BROKEN_ROUTE_MS + times.POLL_MS,
    '<',
    times.SILENT_MS.connected,
  ],
  [
    'a node that leaves a frozen server does not count as cut off',
    SILENT_CONNECTION_MS + times.POLL_MS,
    '<',
    times.CUT_OFF_MS,
  ],
  [
    'beacons find a better server before stalled writes try any',
    BROKEN_ROUTE_MS,
    '<',
    times.RECONNECT_MS,
  ],
  [
    'the heartbeats of an idle node keep it on a server that works',
    times.HEARTBEAT_MS,
    '<',
    times.HEALTHY_MS,
  ],
  [
    'a write from before a stall does not keep a node on its server',
    times.HEALTHY_MS,
    '<',
    times.RECONNECT_MS,
  ],
  [
    'a write from before a stall does not show that other streams work',
    times.OTHERS_WORK_MS,
    '<',
    SILENT_LEADER_MS,
  ],
  [
    'an idle stream counts as one that the node writes to',
    times.HEARTBEAT_MS,
    '<',
    times.WRITING_MS,
  ],
  [
    "a dead leader's announcement expires before its shard is due",
    EXPIRY_MS,
    '<',
    times.SILENT_MS.disconnected,
  ],
  [
    'a live leader announces itself while its stream is watched',
    times.POLL_MS,
    '<',
    times.STEADY_MS.silent,
  ],
  [
    'a leader that announces itself outlasts an election',
    times.ELECTION_MS + SILENT_LEADER_MS,
    '<=',
    times.STEADY_MS.announced,
  ],
  [
    'a live owner writes before its stream is reported as quiet',
    times.HEARTBEAT_MS,
    '<',
    times.QUIET_POLLS * times.STREAM_POLL_MS,
  ],
  [
    'polls on time do not look like a stall',
    times.STREAM_POLL_MS,
    '<',
    times.MAX_STREAM_POLL_GAP_MS,
  ],
  [
    'the Raft term of an idle shard changes before a follower can campaign against it',
    times.ROTATION.turnMs + times.SHARD_HEARTBEAT_MS + times.ROTATION.waitMs,
    '<',
    times.CAMPAIGN_MS,
  ],
  [
    'a write that waits for a handover is sent before it is retried',
    times.ROTATION.waitMs,
    '<',
    times.WRITE_RESPONSE_MS,
  ],
  ['one pause does not make a node slow', times.PAUSED_MS, '<', NAMED_SLOW_MS],
  [
    'the others take what a slow node holds while it still closes its consumers',
    (times.GRACE_TICKS + 1) * times.POLL_MS,
    '<',
    times.CLOSING_MS,
  ],
  [
    'one failover does not make a node turn its clients away',
    times.SILENT_MS.connected + times.POLL_MS,
    '<',
    times.CUT_OFF_AFTER_MS,
  ],
  [
    'a node that is only late has not dropped out',
    times.LATE_PING_MS + times.PING_MS + times.RESENT_PING_MS,
    '<',
    times.DROPOUT_MS,
  ],
  [
    'a dropout that causes a failover costs trust',
    times.DROPOUT_MS,
    '<',
    times.SILENT_MS.disconnected,
  ],
  [
    'the slow heartbeats of one stall are one failure',
    times.HEARTBEAT_MS,
    '<',
    times.SAME_FAILURE_MS,
  ],
  [
    'an unanswered ping and the silence after it are one failure',
    times.SILENT_MS.connected + times.POLL_MS,
    '<',
    times.PING_TIMEOUT_MS + times.SAME_FAILURE_MS,
  ],
]

for (const [rule, ms, is, otherMs] of RULES) {
  test(rule, () => assert.ok(is === '<' ? ms < otherMs : ms <= otherMs, `${ms} ${is} ${otherMs}`))
}
