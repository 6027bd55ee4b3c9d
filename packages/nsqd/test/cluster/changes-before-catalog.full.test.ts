// A node that does not replicate a partitioned topic opens it at startup, before it can change the catalog.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { TimeSlicer } from '@tsq/broker'
import { HttpError } from '@tsq/daemon'

import { adminRoutes } from '../../src/http/admin/admin-routes.ts'
import { TOPIC } from './simulation/clients.ts'
import { CHANNEL, clusterWith } from './support.ts'

async function cutOffNode() {
  const cluster = await clusterWith({ partitions: 2 })
  const { timeline } = cluster
  await timeline.wait(cluster.listening[0]!.stop())
  const node = cluster.restart(cluster.nodes[0]!, { replicatedTopics: 'other' })
  node.link.cutUntilMs = timeline.now + 5_000
  await timeline.pass(500)
  const { broker, replication, clock } = node
  const routes = adminRoutes({ broker, replication, slicer: new TimeSlicer(clock) })

  /** Resolves to `OK` or the error. With `settings`, it is a PUT. */
  async function send(target: string, settings?: object) {
    const [path, params = ''] = target.split('?')
    const query = new Map([['topic', TOPIC as string], ...new URLSearchParams(params)])
    const method = settings === undefined ? 'POST' : 'PUT'
    const route = routes.find((one) => one.path === path && one.method === method)!
    const request = { query, headers: {}, body: Buffer.from(JSON.stringify(settings ?? {})) }
    async function respond() {
      try {
        await route.handle(request as never)
        return 'OK'
      } catch (error) {
        if (!(error instanceof HttpError)) throw error
        return `${error.status} ${error.message}`
      }
    }
    return timeline.wait(respond())
  }
  return { cluster, topic: broker.find(TOPIC)!, send }
}

const CHANGES: [string, object?][] = [
  ['/channel/create?channel=new'],
  ['/channel/create?channel=newer&from=beginning'],
  ['/topic/pause'],
  ['/topic/unpause'],
  ['/topic/empty'],
  ['/topic/settings', { retain_for: '1h' }],
  [`/topic/settings?channel=${CHANNEL}`, { max_attempts: 3 }],
  [`/channel/pause?channel=${CHANNEL}`],
  [`/channel/unpause?channel=${CHANNEL}`],
  [`/channel/empty?channel=${CHANNEL}`],
  [`/channel/seek?channel=${CHANNEL}&to=beginning`],
  [`/channel/delete?channel=${CHANNEL}`],
  ['/topic/delete'],
]

test('changes to a partitioned topic get a 503 until the node has read the catalog', async () => {
  const { cluster, topic, send } = await cutOffNode()
  const state = () => [topic.isExiting, [...topic.channels.keys()], topic.settings.view()]
  const before = state()
  const responses = []
  for (const [target, settings] of CHANGES) responses.push([target, await send(target, settings)])
  assert.deepEqual(
    responses,
    CHANGES.map(([target]) => [target, '503 NOT_REPLICATED']),
  )
  assert.deepEqual(state(), before)
  await cluster.timeline.pass(20_000)
  for (const [target, settings] of CHANGES) assert.equal(await send(target, settings), 'OK', target)
  await cluster.timeline.pass(1_000)
  for (const { broker } of cluster.listening) assert.equal(broker.find(TOPIC), undefined)
})

test('what needs no catalog works meanwhile', async () => {
  const { topic, send } = await cutOffNode()
  for (const target of [
    '/topic/create',
    '/topic/create?topic=plain',
    '/topic/pause?topic=plain',
    `/channel/create?channel=${CHANNEL}`,
    `/channel/seek?channel=${CHANNEL}&to=beginning&dry_run=true`,
    ...['create', 'pause', 'empty', 'seek', 'delete'].map(
      (action) => `/channel/${action}?channel=tail%23ephemeral&to=beginning`,
    ),
  ]) {
    assert.equal(await send(target), 'OK', target)
  }
  assert.equal(await send('/topic/settings', { partitions: null }), 'OK')
  assert.equal(topic.openPublisher(), topic)
})
