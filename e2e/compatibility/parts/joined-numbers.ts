// A partitioned topic in which the key "7" has the partition of the number 7. It has been through
// a backup and a restore, so the catalog also says where that restore began in each stream.

import assert from 'node:assert/strict'
import path from 'node:path'

import { NatsCluster, TempFolder } from '@tsq/testing'

import { lastMessage, loadStreams, saveStreams, streamsContain } from '../nats-streams.ts'
import { createPartitioned, startNode, untilLeading } from '../partitions.ts'
import { post, range, setSettings, THIS_CHECKOUT, tsq } from '../scenario.ts'
import { natsFlag } from './cluster-backup.ts'
import { poll, receive, type Received, respond } from './http-consumer.ts'

const TOPIC = 'orders'
const SETTINGS = { partitions: 2, order_by: 'json:/order' }
/** So many that the two forms of some key hash to different partitions. */
const KEYS = range(0, 8)
const RESTORE_POSITIONS = /"after":\{.+?\}\}/

const bodyOf = (order: number | string): string => JSON.stringify({ order })

async function restorePositionsIn(nats: NatsCluster): Promise<string> {
  const { text } = await lastMessage(nats, 'TSQCATALOG', `tsq.catalog.${TOPIC}`)
  const [positions] = RESTORE_POSITIONS.exec(text) ?? []
  assert.ok(positions !== undefined, text)
  return positions
}

export async function writeJoinedNumbers(
  release: string,
  folder: string,
  natsServer: string,
): Promise<void> {
  using scratch = new TempFolder('fixture')
  await using nats = await NatsCluster.start(natsServer)
  await using nsqd = await startNode(release, scratch.path, nats)
  await createPartitioned(nsqd, TOPIC, SETTINGS)
  for (const key of KEYS) await post(nsqd, `/pub?topic=${TOPIC}`, bodyOf(key))
  await nsqd.stop()
  const backup = scratch.at('cluster.tsqbackup')
  tsq(release, ['backup', natsFlag(nats), backup])
  tsq(release, ['restore', natsFlag(nats), '--replace', '--yes', `--topic=${TOPIC}`, backup])
  await restorePositionsIn(nats)
  const file = path.join(folder, 'streams.json')
  await saveStreams(nats, file)
  assert.ok(streamsContain(file, '"joinsNumbers":true'), 'NATS has joinsNumbers')
}

/** @param folder a copy of the fixture. */
export async function checkJoinedNumbers(folder: string, natsServer: string): Promise<void> {
  await using nats = await NatsCluster.start(natsServer)
  await loadStreams(nats, path.join(folder, 'streams.json'))
  const positions = await restorePositionsIn(nats)
  await using nsqd = await startNode(THIS_CHECKOUT, folder, nats)
  await untilLeading(nsqd, TOPIC, SETTINGS.partitions)
  const receiveEachKey = async (form: (key: number) => number | string): Promise<Received[]> => {
    const jobs: Received[] = []
    while (jobs.length < KEYS.length) jobs.push(await receive(nsqd, TOPIC))
    assert.deepEqual(jobs.map(({ body }) => body).toSorted(), KEYS.map(form).map(bodyOf))
    return jobs
  }
  const running = await receiveEachKey(Number)
  for (const key of KEYS) await post(nsqd, `/pub?topic=${TOPIC}`, bodyOf(String(key)))
  // In another partition, a message would not wait for the running one of its key.
  assert.equal(await poll(nsqd, TOPIC, '1s'), undefined)
  for (const job of running) await respond(nsqd, 'finish', job)
  await receiveEachKey(String)

  // A change rewrites the catalog's entry from what the node has read.
  await setSettings(nsqd, `topic=${TOPIC}`, { max_attempts: 3 })
  assert.equal(await restorePositionsIn(nats), positions)
}
