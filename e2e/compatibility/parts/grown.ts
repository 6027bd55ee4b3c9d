// Logs on their way into partitions, with the data paths of two nodes and the streams in NATS:
//
// - `grown` has moved, with a filter in the catalog.
// - `outside` was partitioned while the second node, which has its messages, was stopped.
// - `halfway` was copied, and its node was killed before it could commit the move.

import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import path from 'node:path'

import { type DaemonProcess, NatsCluster, until } from '@tsq/testing'

import { loadStreams, saveStreams, streamsContain, untilNoNodeStream } from '../nats-streams.ts'
import { untilLeading } from '../partitions.ts'
import {
  assertStored,
  CLUSTER_WAIT,
  createChannel,
  killBeforeWriting,
  post,
  setSettings,
  startNsqd,
  THIS_CHECKOUT,
  untilKilled,
} from '../scenario.ts'
import { natsFlag } from './cluster-backup.ts'
import { event } from './filters.ts'
import { billingOf, finishNext, poll } from './http-consumer.ts'
import { TRACKED } from './leases.ts'

const FIELDS_IN_NATS = ['movedAt', 'conversions', 'conversion', 'filter', 'outside', 'usedTopics']

export function startNode(
  checkout: string,
  folder: string,
  nats: NatsCluster,
  id: number,
  nodeFlags: readonly string[] = [],
): Promise<DaemonProcess> {
  const dataPath = path.join(folder, `node-${id}`)
  mkdirSync(dataPath, { recursive: true })
  const flags = [
    `--node-id=${id}`,
    '--broadcast-address=127.0.0.1',
    natsFlag(nats),
    `--replicate-monitor=${nats.monitors.join()}`,
  ]
  return startNsqd(checkout, dataPath, flags, nodeFlags)
}

/** Creates a topic with one finished job, and two that wait. */
export async function addJobs(nsqd: DaemonProcess, topic: string): Promise<void> {
  await createChannel(nsqd, topic, 'billing')
  await setSettings(nsqd, `topic=${topic}`, TRACKED)
  for (const id of ['done', 'a', 'b']) await post(nsqd, `/pub?topic=${topic}&id=${id}`, event(id))
  await finishNext(nsqd, topic)
}

/** The waiting jobs of {@link addJobs} still have their ids, and run once. */
export async function assertJobs(nsqd: DaemonProcess, topic: string): Promise<void> {
  await post(nsqd, `/pub?topic=${topic}&id=a`, event('a'))
  const bodies = [await finishNext(nsqd, topic), await finishNext(nsqd, topic)]
  assert.deepEqual(bodies, ['a', 'b'].map(event))
  assert.equal(await poll(nsqd, topic, '1s'), undefined)
}

/** A refusal is repeated too, since a node that has just started does not know the others yet. */
async function growTopic(nsqd: DaemonProcess, topic: string): Promise<void> {
  let last = ''
  const isDone = async (): Promise<boolean> =>
    (last = (await nsqd.post(`/topic/grow?topic=${topic}`)).text).includes('"state":"done"')
  await until(`${topic} has grown`, isDone, CLUSTER_WAIT).catch((cause: unknown) => {
    throw new Error(`${topic} does not grow: ${last}`, { cause })
  })
}

export async function writeGrown(
  release: string,
  folder: string,
  natsServer: string,
): Promise<void> {
  await using nats = await NatsCluster.start(natsServer)
  // The kill could otherwise undo the end of a job.
  await using earlier = await startNode(release, folder, nats, 1)
  for (const topic of ['grown', 'halfway']) await addJobs(earlier, topic)
  await earlier.stop()

  const killing = killBeforeWriting(/PUB tsq\.catalog\.halfway [^]*"committed":\["/)
  await using first = await startNode(release, folder, nats, 1, [killing])
  await setSettings(first, billingOf('grown'), { filter: 'json:/type not in other' })
  await growTopic(first, 'grown')

  await using second = await startNode(release, folder, nats, 2)
  await addJobs(second, 'outside')
  await second.stop()
  await createChannel(first, 'outside', 'billing')
  await setSettings(first, 'topic=outside', { ...TRACKED, partitions: 1 })

  await using returned = await startNode(release, folder, nats, 2)
  await assert.rejects(growTopic(first, 'halfway'))
  await untilKilled(first)
  await returned.stop()

  assertStored(path.join(folder, 'node-1'), 'grown', 'timesMoved')
  assertStored(path.join(folder, 'node-1'), 'halfway', 'conversion')
  const file = path.join(folder, 'streams.json')
  await saveStreams(nats, file)
  for (const field of FIELDS_IN_NATS)
    assert.ok(streamsContain(file, `"${field}":`), `NATS has ${field}`)
}

/** @param folder a copy of the fixture. */
export async function checkGrown(folder: string, natsServer: string): Promise<void> {
  await using nats = await NatsCluster.start(natsServer)
  await loadStreams(nats, path.join(folder, 'streams.json'))
  await using first = await startNode(THIS_CHECKOUT, folder, nats, 1)
  await untilLeading(first, 'grown', 1)
  await post(first, '/pub?topic=grown&id=other', event('other'))
  await assertJobs(first, 'grown')
  await using second = await startNode(THIS_CHECKOUT, folder, nats, 2)
  await untilNoNodeStream(nats)
  await assertJobs(first, 'halfway')
  await assertJobs(second, 'outside')
}
