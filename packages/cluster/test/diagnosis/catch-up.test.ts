import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { StreamInfo } from '@nats-io/jetstream'
import type { CatchUp } from '@tsq/admin/stats'

import { testCatchUp } from '../../src/diagnosis/catch-up.ts'
import type { StreamList } from '../../src/replication/nats/stream-list.ts'

/** A stream that `a` leads and `b` follows. `third` is how `c` differs from a current follower. */
function listing(last: number, third?: object): StreamList {
  const follower = { name: 'b', current: true, active: 1 }
  const replicas = [follower, ...(third ? [{ ...follower, name: 'c', ...third }] : [])]
  const stream = {
    config: { name: 'S' },
    state: { last_seq: last },
    cluster: { leader: 'a', replicas },
  }
  return { led: [stream as StreamInfo], leaderless: [] }
}

const LAGGING = { current: false, lag: 3 }
const UNNAMED = { offline: true, name: 'Server name unknown at this time (peerID: x1)' }

const CASES: [name: string, list: (call: number) => StreamList, CatchUp, unready?: string[]][] = [
  ['all are current', () => listing(9, {}), { behind: [] }],
  ['one lacks only the newest records', (call) => listing(9 + 5 * call, LAGGING), { behind: [] }],
  ['one lacks a few old records', () => listing(9, LAGGING), { behind: ['c'] }],
  ['only the server knows that it is behind', () => listing(9, {}), { behind: ['c'] }, ['c']],
  [
    'one has never been seen',
    () => listing(9, UNNAMED),
    { behind: ['the server with peer ID x1'] },
  ],
  [
    'one was removed',
    () => listing(9),
    { behind: [], error: 'Stream S has fewer than 3 replicas' },
  ],
  [
    'an election',
    () => ({ led: [], leaderless: ['S'] }),
    { behind: [], error: 'Stream S has no leader' },
  ],
  [
    'an empty list',
    () => ({ led: [], leaderless: [] }),
    { behind: [], error: 'NATS has listed no stream' },
  ],
  [
    'a failed request',
    () => {
      throw new Error('timeout')
    },
    { behind: [], error: 'NATS has not listed its streams: timeout' },
  ],
]

for (const [name, list, expected, unready = []] of CASES) {
  void test(`catching up: ${name}`, async () => {
    let calls = 0
    const access = { listStreams: async () => [list(calls++)], unreadyServers: async () => unready }
    assert.deepEqual(await testCatchUp(access, 0), expected)
  })
}
