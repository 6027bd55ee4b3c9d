// The files `topics/.shared` and `topics/.just-restored`, which decide what starting nodes copy from each other.

import assert from 'node:assert/strict'
import { existsSync, mkdirSync } from 'node:fs'
import path from 'node:path'

import { TempFolder, until } from '@tsq/testing'

import { lookupdFlag, startLookupd, untilRegistered } from '../lookupd.ts'
import {
  CLUSTER_WAIT,
  createChannel,
  drain,
  getJson,
  post,
  startNsqd,
  THIS_CHECKOUT,
  tsq,
} from '../scenario.ts'

const RESTORED_MARKER = 'restored/topics/.just-restored'

interface Offers {
  readonly topics: { topic_name: string; for_all_nodes: boolean; channels: string[] }[]
}

export async function writeSharedNames(release: string, folder: string): Promise<void> {
  const dataPath = path.join(folder, 'node')
  mkdirSync(dataPath)
  await using nsqd = await startNsqd(release, dataPath)
  await createChannel(nsqd, 'events', 'billing')
  await post(nsqd, '/pub?topic=events', 'stored')
  using scratch = new TempFolder('fixture')
  tsq(release, ['backup', dataPath, scratch.at('node.tsqbackup')])
  tsq(release, ['restore', scratch.at('node.tsqbackup'), path.join(folder, 'restored')])
  assert.ok(existsSync(path.join(folder, RESTORED_MARKER)))

  await createChannel(nsqd, 'events', 'later')
  for (const topic of ['orders', 'deleted'])
    await post(nsqd, `/topic/create?topic=${topic}&cluster=true`)
  await post(nsqd, '/channel/create?topic=orders&channel=billing&cluster=true')
  await post(nsqd, '/channel/create?topic=orders&channel=own')
  await post(nsqd, '/topic/delete?topic=deleted')
  await nsqd.stop()
}

export async function checkSharedNames(folder: string): Promise<void> {
  await using lookupd = await startLookupd(THIS_CHECKOUT)
  const flags = ['--broadcast-address=127.0.0.1', lookupdFlag(lookupd)]
  await using nsqd = await startNsqd(THIS_CHECKOUT, path.join(folder, 'node'), [
    ...flags,
    '--auto-create-topics=false',
  ])
  const { topics } = await getJson<Offers>(nsqd, '/topic/shared')
  assert.deepEqual(
    topics.map((one) => [one.topic_name, one.for_all_nodes, one.channels]),
    [['orders', true, ['billing']]],
  )
  const { node } = await getJson<{ node: { deleted_topics: unknown } }>(nsqd, '/stats?format=json')
  assert.deepEqual(node.deleted_topics, ['deleted'])

  // `later` was not created for all nodes, so only a restored node copies it.
  await untilRegistered(lookupd, 'events')
  await using restored = await startNsqd(THIS_CHECKOUT, path.join(folder, 'restored'), [
    ...flags,
    '--node-id=2',
  ])
  const hasAsked = (): boolean => !existsSync(path.join(folder, RESTORED_MARKER))
  await until('the restored node has asked the other one', hasAsked, CLUSTER_WAIT)
  assert.match(await restored.get('/stats?format=json&topic=events'), /"channel_name":"later"/)
  assert.deepEqual(await drain(restored, 'events', 'billing'), ['stored'])
}
