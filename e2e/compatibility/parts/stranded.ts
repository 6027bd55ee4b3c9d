// A node after two rollbacks of NATS. Its copy from the first is marked as `.stranded`, and it has yet to notice the second from
// `.acknowledged`. NATS also has a history of terms, a declaration, tracked ids and the fingerprint of a request.

import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import path from 'node:path'

import { type DaemonProcess, NatsCluster, until } from '@tsq/testing'

import { loadStreams, saveStreams, streamsContain } from '../nats-streams.ts'
import { createPartitioned, startNode, untilLeading } from '../partitions.ts'
import { channelStats, CLUSTER_WAIT, drain, getJson, post, THIS_CHECKOUT } from '../scenario.ts'
import { assertDeclaration, assertTrackedIds, writeDeclaration, writeTrackedIds } from './jobs.ts'

const REQUEST = 'topic=orders&channel=billing&cluster=true&request_id=once'

interface Copy {
  readonly name: string
  readonly folder: string
  readonly lost: boolean
  readonly term_id?: string
}

/** Waits until that many copies of shards are known to have lost messages, and where those begin. */
async function lostCopies(nsqd: DaemonProcess, count: number): Promise<Copy[]> {
  let copies: Copy[] = []
  const areMarked = async (): Promise<boolean> => {
    copies = (await getJson<{ copies: Copy[] }>(nsqd, '/stranded')).copies.filter(
      ({ lost, folder }) => {
        const mark = path.join(folder, '.stranded')
        return lost && existsSync(mark) && readFileSync(mark).includes('"orders"')
      },
    )
    return copies.length === count
  }
  await until(`${count} copies are stranded`, areMarked, CLUSTER_WAIT)
  return copies
}

export async function writeStranded(
  release: string,
  folder: string,
  natsServer: string,
): Promise<void> {
  const file = path.join(folder, 'streams.json')
  for (const round of [1, 2]) {
    await using nats = await NatsCluster.start(natsServer)
    if (round === 2) await loadStreams(nats, file)
    await using nsqd = await startNode(release, folder, nats)
    if (round === 1) {
      await createPartitioned(nsqd, 'orders', { partitions: 1 })
      await post(nsqd, `/channel/empty?${REQUEST}`)
    } else {
      await untilLeading(nsqd, 'orders', 1)
      await lostCopies(nsqd, 1)
      await writeDeclaration(nsqd, { partitions: 1 })
      await untilLeading(nsqd, 'jobs', 1)
      await writeTrackedIds(nsqd)
    }
    await post(nsqd, '/pub?topic=orders', `kept ${round}`)
    await saveStreams(nats, file)
    await post(nsqd, '/pub?topic=orders', `lost ${round}`)
  }
  for (const text of ['"history":[[', '"declared"', '"once:', '##replace'])
    assert.ok(streamsContain(file, text), `NATS has ${text}`)
}

/** @param folder a copy of the fixture. */
export async function checkStranded(folder: string, natsServer: string): Promise<void> {
  await using nats = await NatsCluster.start(natsServer)
  await loadStreams(nats, path.join(folder, 'streams.json'))
  await using nsqd = await startNode(THIS_CHECKOUT, folder, nats)
  for (const topic of ['orders', 'jobs']) await untilLeading(nsqd, topic, 1)
  for (const copy of await lostCopies(nsqd, 2)) {
    assert.ok(copy.term_id !== undefined, '.acknowledged names the term')
    const isDone = async (): Promise<boolean> =>
      (
        JSON.parse(await nsqd.requestOk('POST', `/stranded/deliver?copy=${copy.name}`)) as {
          done: boolean
        }
      ).done
    await until('the copy is delivered', isDone, CLUSTER_WAIT)
  }
  // The same request changes nothing, but another one with its id does.
  await post(nsqd, `/channel/empty?${REQUEST}`)
  assert.deepEqual((await drain(nsqd, 'orders', 'billing', 4)).toSorted(), [
    'kept 1',
    'kept 2',
    'lost 1',
    'lost 2',
  ])
  await post(nsqd, `/channel/pause?${REQUEST}`)
  assert.equal((await channelStats(nsqd, 'orders', 'billing'))?.paused, true)
  await assertTrackedIds(nsqd)
  await assertDeclaration(nsqd)
}
