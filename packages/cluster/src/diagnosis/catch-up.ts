// Tests whether every NATS server has everything that the cluster has stored.
//
// The regular polls are some seconds old and ignore brief faults, so they cannot say whether another
// server may be stopped. This test asks the leader of each stream now. It also asks the monitored
// servers themselves, since a leader may count what it has sent and the follower has not stored yet.

import { setTimeout as sleep } from 'node:timers/promises'

import type { CatchUp } from '@tsq/admin/stats'

import { replicasIn } from '../replication/nats/health/replicas.ts'
import { REPLICAS } from '../replication/stream/replica-streams.ts'
import type { NatsAccess } from '../replication/nats/access.ts'

/** How long a follower gets to store the records that were the newest at the first listing. */
const PAUSE_MS = 1_000
const TIMEOUT_MS = 5_000

type Access = Pick<NatsAccess, 'listStreams' | 'unreadyServers'>

/** Never rejects. */
export function testCatchUp(access: Access, pauseMs = PAUSE_MS): Promise<CatchUp> {
  return Promise.race([
    confirmed(access, pauseMs).catch((error: Error) => ({
      behind: [],
      error: `NATS has not listed its streams: ${error.message}`,
    })),
    sleep(
      TIMEOUT_MS,
      { behind: [], error: 'NATS has not listed its streams in time' },
      { ref: false },
    ),
  ])
}

async function confirmed(access: Access, pauseMs: number): Promise<CatchUp> {
  const due = new Map<string, number>()
  const first = await once(access, due)
  if (first.behind.length === 0 && first.error === undefined) return first
  await sleep(pauseMs)
  return once(access, due)
}

/** @param due the record of each stream that every server must have. A new stream is added with its last record. */
async function once(access: Access, due: Map<string, number>): Promise<CatchUp> {
  const [lists, unready] = await Promise.all([access.listStreams(), access.unreadyServers()])
  const behind = new Set(unready)
  const errors = lists.flatMap(({ leaderless }) =>
    leaderless.map((name) => `Stream ${name} has no leader`),
  )
  const streams = lists.flatMap(({ led }) => led)
  if (streams.length === 0) errors.push('NATS has listed no stream')
  for (const { config, state, cluster } of streams) {
    if (!due.has(config.name)) due.set(config.name, state.last_seq)
    const { available, unavailable } = replicasIn(cluster, state.last_seq - due.get(config.name)!)
    for (const name of unavailable) behind.add(name)
    if (available + unavailable.length < REPLICAS)
      errors.push(`Stream ${config.name} has fewer than ${REPLICAS} replicas`)
  }
  return { behind: [...behind].toSorted(), ...(errors.length > 0 && { error: errors[0]! }) }
}
