// Confirmed responses in a shard's stream, and a schedule with an `id` in NATS, after a kill. The fixture has no data
// path, so all state comes from NATS.

import assert from 'node:assert/strict'
import path from 'node:path'

import { NatsCluster, TempFolder } from '@tsq/testing'

import { loadStreams, saveStreams, streamsContain } from '../nats-streams.ts'
import { createPartitioned, startNode, untilLeading } from '../partitions.ts'
import { THIS_CHECKOUT } from '../scenario.ts'
import { assertConfirmed, CONFIRMED, confirmResponses } from './confirmations.ts'
import { TRACKED } from './leases.ts'
import {
  assertOverlappingSchedule,
  POLLS,
  SCHEDULE_FIELDS,
  setOverlappingSchedule,
} from './schedule-ids.ts'

export async function writeReplicatedConfirmations(
  release: string,
  folder: string,
  natsServer: string,
): Promise<void> {
  using scratch = new TempFolder('fixture')
  await using nats = await NatsCluster.start(natsServer)
  await using nsqd = await startNode(release, scratch.path, nats)
  await createPartitioned(nsqd, POLLS, { ...TRACKED, partitions: 1 })
  await setOverlappingSchedule(nsqd)
  await createPartitioned(nsqd, CONFIRMED, { partitions: 1 })
  await confirmResponses(nsqd)
  await nsqd.end('SIGKILL')
  const file = path.join(folder, 'streams.json')
  await saveStreams(nats, file)
  for (const text of SCHEDULE_FIELDS) assert.ok(streamsContain(file, text), `NATS has ${text}`)
}

/** @param folder a copy of the fixture. */
export async function checkReplicatedConfirmations(
  folder: string,
  natsServer: string,
): Promise<void> {
  await using nats = await NatsCluster.start(natsServer)
  await loadStreams(nats, path.join(folder, 'streams.json'))
  await using nsqd = await startNode(THIS_CHECKOUT, folder, nats)
  for (const topic of [CONFIRMED, POLLS]) await untilLeading(nsqd, topic, 1)
  await assertConfirmed(nsqd)
  await assertOverlappingSchedule(nsqd)
}
