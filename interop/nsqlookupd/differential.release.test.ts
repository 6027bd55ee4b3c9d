// The long comparisons of the two nsqlookupds. TSQ_LOOKUPD_SEEDS=1000-1099 runs other scripts than the usual ones.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LookupdPeer } from './peer.ts'
import { until } from '@tsq/testing'
import type { RunningLookupd } from '../daemons/nsqlookupd.ts'
import { compareScripts, startPair } from './comparison.ts'

const TOMBSTONE_MS = 3_000
const INACTIVE_MS = 6_000
const CLOCK_TOLERANCE_MS = 10
const [FIRST_SEED = 6, LAST_SEED = 30] = (process.env['TSQ_LOOKUPD_SEEDS'] ?? '6-30')
  .split('-')
  .map(Number)

void test(`the scripts of seeds ${FIRST_SEED} to ${LAST_SEED}`, { timeout: 600_000 }, (t) =>
  compareScripts(t, FIRST_SEED, LAST_SEED),
)

void test('nodes that do not ping, and tombstones, come back', { timeout: 60_000 }, async (t) => {
  const pair = await startPair(t, [
    `--inactive-producer-timeout=${INACTIVE_MS}ms`,
    `--tombstone-lifetime=${TOMBSTONE_MS}ms`,
  ])
  if (pair === undefined) return
  const [ours, reference] = await Promise.all(pair.map(lifetimes))
  assert.deepEqual(ours, reference)
  assert.deepEqual(reference, [
    ['registered', 1, 1],
    ['tombstoned', 0, 1],
    ['tombstone over', 1, 1],
    ['silent', 0, 0],
    ['pinged', 1, 1],
  ])
})

/** How many nodes `/lookup` and `/nodes` show as time goes by. */
async function lifetimes(lookupd: RunningLookupd): Promise<[string, number, number][]> {
  const seen: [string, number, number][] = []
  const count = async (target: string): Promise<number> => {
    const { producers }: { producers: unknown[] } = JSON.parse(
      (await lookupd.http('GET', target)).body,
    )
    return producers.length
  }
  const look = async (when: string): Promise<void> => {
    seen.push([when, await count('/lookup?topic=t'), await count('/nodes')])
  }
  /** The change must come when the lifetime is over, and not before. */
  const untilListed = async (nodes: number, sinceMs: number, lifetimeMs: number): Promise<void> => {
    const isListed = async (): Promise<boolean> => (await count('/lookup?topic=t')) === nodes
    await until(`/lookup lists ${nodes} nodes`, isListed, {
      timeoutMs: lifetimeMs + 2_000,
      everyMs: 50,
    })
    const elapsedMs = performance.now() - sinceMs
    assert.ok(
      elapsedMs > lifetimeMs - CLOCK_TOLERANCE_MS,
      `/lookup listed ${nodes} nodes after ${elapsedMs} ms`,
    )
  }
  const peer = await LookupdPeer.connect(lookupd.tcpPort)
  const body = '{"broadcast_address":"n1","tcp_port":1,"http_port":2,"version":"1"}'
  peer.send(Buffer.from(`  V1IDENTIFY\n\0\0\0${String.fromCharCode(body.length)}${body}`))
  peer.send(Buffer.from('REGISTER t\n'))
  await peer.responses(2)
  await look('registered')
  const tombstonedAt = performance.now()
  await lookupd.http('POST', '/topic/tombstone?topic=t&node=n1:2')
  await look('tombstoned')
  await untilListed(1, tombstonedAt, TOMBSTONE_MS)
  const pingedAt = performance.now()
  peer.send(Buffer.from('PING\n'))
  await peer.responses(1)
  await look('tombstone over')
  await untilListed(0, pingedAt, INACTIVE_MS)
  await look('silent')
  peer.send(Buffer.from('PING\n'))
  await peer.responses(1)
  await look('pinged')
  peer.close()
  return seen
}
