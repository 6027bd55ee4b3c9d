// What an upgrade leaves in NATS: the catalog's record of a deleted node stream, and a home whose keys
// have changed after a resize. The data path is that of the earlier release's node, which has not returned yet.

import assert from 'node:assert/strict'
import path from 'node:path'

import { NatsCluster, TempFolder } from '@tsq/testing'

import { fixturesWith } from '../archives/fixture.ts'
import { loadStreams, saveStreams, streamsContain, untilNoNodeStream } from '../nats-streams.ts'
import { startNode, untilLeading } from '../partitions.ts'
import { getJson, setSettings, THIS_CHECKOUT } from '../scenario.ts'
import { addJobs, assertJobs, startNode as startNodeWithId } from './grown.ts'
import { TRACKED } from './leases.ts'

const TOPIC = 'home'
/** The last release whose nodes had streams. */
const EARLIER = '0.9.0'

export async function writeHomes(
  release: string,
  folder: string,
  natsServer: string,
): Promise<void> {
  fixturesWith('partitions')
    .find(({ name }) => name === EARLIER)!
    .unpack('partitions', folder)
  const file = path.join(folder, 'streams.json')
  using scratch = new TempFolder('fixture')
  await using nats = await NatsCluster.start(natsServer)
  await loadStreams(nats, file)
  await using nsqd = await startNodeWithId(release, scratch.path, nats, 2)
  await untilNoNodeStream(nats)
  for (const partitions of [2, 1])
    await setSettings(nsqd, `topic=${TOPIC}`, { partitions, dedupe_by: 'json:/mistyped' })
  await addJobs(nsqd, TOPIC)
  await nsqd.stop()
  await saveStreams(nats, file)
  for (const text of ['"nodeStreams":', '"rekeyedAt":'])
    assert.ok(streamsContain(file, text), `NATS has ${text}`)
}

/** @param folder a copy of the fixture. */
export async function checkHomes(folder: string, natsServer: string): Promise<void> {
  await using nats = await NatsCluster.start(natsServer)
  await loadStreams(nats, path.join(folder, 'streams.json'))
  await using nsqd = await startNode(THIS_CHECKOUT, folder, nats)
  await untilLeading(nsqd, TOPIC, 1)
  // Without the record, the node would take its stream for lost, and move its messages a second time.
  assert.match(nsqd.output, /was delivered by another node while this node was down/)
  const { own } = await getJson<{ own: unknown }>(nsqd, `/topic/settings?topic=${TOPIC}`)
  assert.deepEqual(own, { ...TRACKED, partitions: 1 })
  await assertJobs(nsqd, TOPIC)
}
