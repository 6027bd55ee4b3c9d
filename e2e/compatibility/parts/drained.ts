// The replica stream of a node that has left by a complete drain. Its owner record distinguishes the drain from any other stop.

import assert from 'node:assert/strict'
import path from 'node:path'

import { NatsCluster, TempFolder, until } from '@tsq/testing'

import { loadStreams, saveStreams } from '../nats-streams.ts'
import { CLUSTER_WAIT, createChannel, getJson, post, THIS_CHECKOUT } from '../scenario.ts'
import { startNode } from './grown.ts'
import { finishNext } from './http-consumer.ts'

interface Stats {
  readonly replication: { readonly adopted: { readonly drained?: boolean }[] }
}

export async function writeDrained(
  release: string,
  folder: string,
  natsServer: string,
): Promise<void> {
  using scratch = new TempFolder('fixture')
  await using nats = await NatsCluster.start(natsServer)
  await using nsqd = await startNode(release, scratch.path, nats, 1)
  await createChannel(nsqd, 'orders', 'billing')
  await post(nsqd, '/pub?topic=orders', 'finished')
  await finishNext(nsqd, 'orders')
  await post(nsqd, '/drain')
  await until('the node has left', () => !nsqd.isRunning, CLUSTER_WAIT)
  await saveStreams(nats, path.join(folder, 'streams.json'))
}

/** @param folder a copy of the fixture. */
export async function checkDrained(folder: string, natsServer: string): Promise<void> {
  await using nats = await NatsCluster.start(natsServer)
  await loadStreams(nats, path.join(folder, 'streams.json'))
  await using nsqd = await startNode(THIS_CHECKOUT, folder, nats, 2)
  const adopted = async (): Promise<Stats['replication']['adopted']> =>
    (await getJson<Stats>(nsqd, '/stats?format=json')).replication.adopted
  await until('the stream is adopted', async () => (await adopted()).length > 0, CLUSTER_WAIT)
  assert.deepEqual(
    (await adopted()).map(({ drained }) => drained),
    [true],
  )
}
