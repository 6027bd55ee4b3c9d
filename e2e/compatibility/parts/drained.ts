// The replica stream of a node that has left by a complete drain. Its owner record distinguishes the drain from any other stop.

import assert from 'node:assert/strict'
import path from 'node:path'

import { NatsCluster, TempFolder, until } from '@tsq/testing'

import { loadStreams, saveStreams, untilNoNodeStream } from '../nats-streams.ts'
import { CLUSTER_WAIT, createChannel, post, THIS_CHECKOUT } from '../scenario.ts'
import { startNode } from './grown.ts'
import { finishNext } from './http-consumer.ts'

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
  // The stream of a node that has merely stopped is left alone for longer than this wait.
  await untilNoNodeStream(nats)
  assert.doesNotMatch(nsqd.output, /ERROR/)
}
