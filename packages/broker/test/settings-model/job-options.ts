// The settings of a job queue. The limits model checks their exact effect on an idle broker. Here
// they must hold in the middle of a turn, with leases, with a full index and after a power cut.

import assert from 'node:assert/strict'

import type { Random } from '@tsq/testing'

import { KEPT } from '../../src/base/dead-letter-names.ts'
import type { MemoryBroker } from '../support/memory-broker.ts'
import type { ChannelModel } from './channel-model.ts'

type SettingsChange = Record<string, string | number>

const KEEP_DEAD_MS = 2_000
/** `keep_dead_for` may discard a dead letter up to a minute late. */
export const DEAD_LETTERS_GONE_MS = KEEP_DEAD_MS + 60_000

export function randomJobOption(random: Random, nowMs: number): SettingsChange {
  const later = new Date(nowMs + random.pick([80, 1_000, 8_000])).toISOString()
  return random.weighted<SettingsChange>([
    [3, { priorities: random.pick(['yes', 'yes', 'no']) }],
    [2, { message_retries: random.pick(['yes', 'yes', 'no']) }],
    [2, { hold_until: random.pick([later, later, 'off']) }],
    [1, { rate_scope: random.pick(['node', 'cluster']), rate_nodes: random.pick([1, 3]) }],
    [1, { max_dead: random.pick([0, 'none', 2]) }],
    [1, { keep_dead_for: random.pick([0, `${KEEP_DEAD_MS}ms`]) }],
  ])
}

/** Checks that a channel has at most `max` dead letters. The broker must be idle. */
export function assertDeadAtMost(broker: MemoryBroker, { name }: ChannelModel, max: number): void {
  const depth = broker.find(`t.${name}.dead`)?.channels.get(KEPT)?.stats().depth ?? 0
  assert.ok(depth <= max, `${name} keeps ${depth} dead letters instead of at most ${max}`)
}
