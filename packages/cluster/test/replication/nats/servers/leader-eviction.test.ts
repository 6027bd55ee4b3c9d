import assert from 'node:assert/strict'
import { test } from 'node:test'

import { CAMPAIGN_MS, DROPOUT_MS } from '../../../../src/detection/times.ts'
import { Trust } from '../../../../src/detection/trust.ts'
import { LeaderEviction } from '../../../../src/replication/nats/servers/leader-eviction.ts'

const PLACEMENTS = [
  { stream: 'well', leader: 'a', followers: ['b', 'c'] },
  { stream: 'stuck', leader: 'c', followers: ['b', 'a'] },
]

test("an unsteady server's streams are asked for once, and again if a listing still shows them there", () => {
  const trust = new Trust()
  const requests: string[] = []
  let nowMs = DROPOUT_MS
  const eviction = new LeaderEviction({
    trust,
    now: () => nowMs,
    stepDown: (stream, successor) => void requests.push(`${stream} to ${successor}`),
  })
  eviction.listed(PLACEMENTS, [])
  eviction.listed(PLACEMENTS.slice(0, 1), ['stuck'])
  assert.equal(requests.length, 0)

  trust.failed('c', 0)
  for (const ms of [0, DROPOUT_MS]) trust.returned('c', ms)
  eviction.check()
  nowMs += CAMPAIGN_MS
  eviction.check()
  assert.deepEqual(requests, ['stuck to a'])

  for (let i = 0; i < 2; i++) eviction.listed(PLACEMENTS, [])
  assert.deepEqual(requests, ['stuck to a', 'stuck to a'])
})
