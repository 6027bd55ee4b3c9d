// NSQ's own nsqlookupd, and the programs that use it, with an nsqd.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { suite, test, type TestContext } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { findFreePort, type NsqdProcess } from '@tsq/testing'
import { buildReference } from '../build.ts'
import { eventually, ReferenceDaemon } from '../daemons/discovery.ts'
import { nsqdBinaries, startNsqd } from '../daemons/nsqd.ts'
import type { Binary } from '../daemons/command.ts'
import { prepareOrSkip } from '../skip.ts'

interface Node {
  readonly broadcast_address: string
  readonly tcp_port: number
  readonly http_port: number
  readonly version: string
}

interface RegisteredNode extends Node {
  readonly topics: readonly string[]
  readonly tombstones: readonly boolean[]
}

/** What nsqlookupd knows of a topic; undefined where it does not know it. */
async function lookUp(
  lookupd: ReferenceDaemon,
  topic: string,
): Promise<{ channels: string[]; nodes: Node[] } | undefined> {
  const response = (await lookupd.get(`/lookup?topic=${topic}`)) as
    | { channels: string[]; producers: Node[] }
    | undefined
  if (response === undefined) return undefined
  return { channels: response.channels.toSorted(), nodes: response.producers }
}

async function registeredNodes(lookupd: ReferenceDaemon): Promise<RegisteredNode[]> {
  return ((await lookupd.get('/nodes')) as { producers: RegisteredNode[] }).producers
}

function isAt(node: Node, nsqd: NsqdProcess): boolean {
  const { broadcast_address: host, tcp_port: tcp, http_port: http } = node
  return `${host}:${tcp}` === nsqd.tcpAddress && `${host}:${http}` === nsqd.httpAddress
}

async function startLookupd(
  t: TestContext,
  args: string[] = [],
): Promise<ReferenceDaemon | undefined> {
  const lookupd = await prepareOrSkip(t, () => ReferenceDaemon.start('nsqlookupd', args))
  if (lookupd !== undefined) t.after(() => lookupd[Symbol.asyncDispose]())
  return lookupd
}

async function startRegistered(
  t: TestContext,
  binary: Binary,
  ...lookupds: ReferenceDaemon[]
): Promise<NsqdProcess> {
  const flags = lookupds.map(({ tcpAddress }) => `--lookupd-tcp-address=${tcpAddress}`)
  const nsqd = await startNsqd({ binary, flags })
  t.after(() => nsqd.stop())
  for (const lookupd of lookupds) {
    await eventually(
      () => registeredNodes(lookupd),
      (nodes) => nodes.some((node) => isAt(node, nsqd)),
      'the node is registered',
    )
  }
  return nsqd
}

async function startBoth(
  t: TestContext,
  binary: Binary,
): Promise<{ lookupd: ReferenceDaemon; nsqd: NsqdProcess } | undefined> {
  const lookupd = await startLookupd(t)
  if (lookupd === undefined) return undefined
  return { lookupd, nsqd: await startRegistered(t, binary, lookupd) }
}

function channelsAre(...names: string[]): (found: { channels: string[] } | undefined) => boolean {
  return (found) => found?.channels.join() === names.join()
}

function isListed(known: { nodes: Node[] } | undefined): boolean {
  return known?.nodes.length === 1
}

for (const binary of ['ours', 'reference'] as const) {
  void suite(`nsqlookupd 1.3.0 with ${nsqdBinaries[binary]}`, () => {
    void test('tracks the node, its topics and channels as they are created and deleted', async (t) => {
      const both = await startBoth(t, binary)
      if (both === undefined) return
      const { lookupd, nsqd } = both
      const [node] = await registeredNodes(lookupd)
      assert.ok(node)
      assert.equal(node.version, '1.3.0')
      await nsqd.postOk('/topic/create?topic=orders')
      await nsqd.postOk('/channel/create?topic=orders&channel=a')
      await nsqd.postOk('/channel/create?topic=orders&channel=b')
      const found = await eventually(
        () => lookUp(lookupd, 'orders'),
        channelsAre('a', 'b'),
        'both channels are known',
      )
      assert.ok(found?.nodes[0] && isAt(found.nodes[0], nsqd))
      await nsqd.postOk('/topic/delete?topic=orders')
      await eventually(
        () => lookUp(lookupd, 'orders'),
        (known) => known?.nodes.length === 0,
        'nobody has the topic any more',
      )
    })

    void test('hides a tombstoned node until the topic is recreated', async (t) => {
      const both = await startBoth(t, binary)
      if (both === undefined) return
      const { lookupd, nsqd } = both
      await nsqd.postOk('/topic/create?topic=orders')
      await eventually(() => lookUp(lookupd, 'orders'), isListed, 'the node is listed')
      await lookupd.send('POST', `/topic/tombstone?topic=orders&node=${nsqd.httpAddress}`)
      assert.equal((await lookUp(lookupd, 'orders'))?.nodes.length, 0)
      await nsqd.postOk('/topic/delete?topic=orders')
      await eventually(
        async () => (await registeredNodes(lookupd))[0],
        (node) => node?.topics.length === 0,
        'the topic is unregistered',
      )
      await nsqd.postOk('/topic/create?topic=orders')
      await eventually(() => lookUp(lookupd, 'orders'), isListed, 'the node is listed again')
    })

    void test('gets all registrations again after a restart', async (t) => {
      const ports = [
        `-tcp-address=127.0.0.1:${await findFreePort()}`,
        `-http-address=127.0.0.1:${await findFreePort()}`,
      ]
      const lookupd = await startLookupd(t, ports)
      if (lookupd === undefined) return
      const nsqd = await startRegistered(t, binary, lookupd)
      await nsqd.postOk('/topic/create?topic=orders')
      await nsqd.postOk('/channel/create?topic=orders&channel=a')
      await nsqd.postOk('/topic/create?topic=empty')
      await lookupd[Symbol.asyncDispose]()
      await nsqd.postOk('/channel/create?topic=orders&channel=made-meanwhile')
      const again = await startLookupd(t, ports)
      assert.ok(again)
      await eventually(
        () => lookUp(again, 'orders'),
        channelsAre('a', 'made-meanwhile'),
        'the channels are known again',
      )
      await eventually(() => lookUp(again, 'empty'), isListed, 'the other topic is known again')
    })

    void test('gives a second node the channels of the first', async (t) => {
      const both = await startBoth(t, binary)
      if (both === undefined) return
      const { lookupd, nsqd } = both
      await nsqd.postOk('/topic/create?topic=orders')
      for (const channel of ['a', 'b', 'c%23ephemeral']) {
        await nsqd.postOk(`/channel/create?topic=orders&channel=${channel}`)
      }
      await eventually(
        () => lookUp(lookupd, 'orders'),
        channelsAre('a', 'b', 'c#ephemeral'),
        'the channels are known',
      )
      const second = await startRegistered(t, binary, lookupd)
      await second.postOk('/pub?topic=orders', 'first')
      const stats = await eventually(
        () => second.topic('orders'),
        (topic) => topic?.channels.length === 2 && topic.depth === 0,
        'the second node has the channels',
      )
      const depths = stats?.channels.map(({ channel_name: name, depth }) => [name, depth])
      assert.deepEqual(depths?.toSorted(), [
        ['a', 1],
        ['b', 1],
      ])
    })

    void test('lets nsq_tail find the messages, of two nodes and with one nsqlookupd gone', async (t) => {
      const [one, two] = [await startLookupd(t), await startLookupd(t)]
      if (one === undefined || two === undefined) return
      const nodes = [
        await startRegistered(t, binary, one, two),
        await startRegistered(t, binary, one, two),
      ]
      await one[Symbol.asyncDispose]()
      for (const [i, nsqd] of nodes.entries()) await nsqd.postOk('/pub?topic=orders', `node ${i}`)
      await eventually(
        () => lookUp(two, 'orders'),
        (known) => known?.nodes.length === 2,
        'both nodes are known',
      )
      const tail = spawn(
        await buildReference('nsq_tail'),
        [`-lookupd-http-address=${two.httpAddress}`, '-topic=orders', '-channel=tail', '-n=2'],
        { stdio: ['ignore', 'pipe', 'ignore'] },
      )
      t.after(() => tail.kill('SIGKILL'))
      const slow = setTimeout(() => tail.kill('SIGKILL'), 20_000)
      const [output] = await Promise.all([text(tail.stdout), once(tail, 'exit')])
      clearTimeout(slow)
      assert.deepEqual(output.trim().split('\n').toSorted(), ['node 0', 'node 1'])
    })

    void test('lets nsq_to_file find the messages and archive them', async (t) => {
      const both = await startBoth(t, binary)
      if (both === undefined) return
      const { lookupd, nsqd } = both
      await nsqd.postOk('/mpub?topic=orders', 'one\ntwo\nthree')
      // If its first lookup finds nothing, nsq_to_file waits a minute for the next.
      await eventually(() => lookUp(lookupd, 'orders'), isListed, 'the node is listed')
      const folder = await mkdtemp(join(tmpdir(), 'tsq-interop-archive-'))
      t.after(() => rm(folder, { recursive: true, force: true }))
      const archiver = spawn(
        await buildReference('nsq_to_file'),
        [
          `-lookupd-http-address=${lookupd.httpAddress}`,
          '-topic=orders',
          '-channel=archive',
          `-output-dir=${folder}`,
          '-gzip',
        ],
        { stdio: 'ignore' },
      )
      t.after(() => archiver.kill('SIGKILL'))
      await eventually(
        async () => (await nsqd.topic('orders'))?.channels[0],
        (channel) => channel?.message_count === 3 && channel.depth === 0,
        'the messages are taken',
      )
      archiver.kill('SIGTERM')
      const [exitCode] = await once(archiver, 'exit')
      assert.equal(exitCode, 0)
      const [name = ''] = await readdir(folder)
      const archived = gunzipSync(await readFile(join(folder, name))).toString()
      assert.deepEqual(archived.trim().split('\n').toSorted(), ['one', 'three', 'two'])
    })

    void test('lets nsqadmin see the node', async (t) => {
      const all = await startWithAdmin(t, binary)
      if (all === undefined) return
      const { nsqd, admin } = all
      const topic = (await admin.get('/api/topics/orders')) as { message_count: number }
      assert.equal(topic.message_count, 2)
      const channel = (await admin.get('/api/topics/orders/a')) as { depth: number }
      assert.equal(channel.depth, 2)
      assert.ok(await admin.get(`/api/nodes/${nsqd.httpAddress}`))
      const { nodes } = (await admin.get('/api/nodes')) as { nodes: Node[] }
      assert.ok(nodes[0] && isAt(nodes[0], nsqd))
      const counter = (await admin.get('/api/counter')) as { stats: object }
      assert.equal(Object.keys(counter.stats).length, 1)
    })

    void test('lets nsqadmin do everything to the node', async (t) => {
      const all = await startWithAdmin(t, binary)
      if (all === undefined) return
      const { lookupd, nsqd, admin } = all
      const act = (place: string, action: string): Promise<void> =>
        admin.send('POST', `/api/topics/${place}`, { action })

      await admin.send('POST', '/api/topics', { topic: 'orders', channel: 'b' })
      assert.deepEqual(Object.keys(await channelsOf(nsqd)), ['a', 'b'])
      await act('orders/a', 'pause')
      assert.deepEqual((await channelsOf(nsqd))['a'], { depth: 2, paused: true })
      await act('orders/a', 'unpause')
      await act('orders/a', 'empty')
      assert.deepEqual((await channelsOf(nsqd))['a'], { depth: 0, paused: false })
      await admin.send('DELETE', '/api/topics/orders/b')
      assert.deepEqual(Object.keys(await channelsOf(nsqd)), ['a'])

      await act('orders', 'pause')
      await nsqd.postOk('/pub?topic=orders', 'held back')
      assert.deepEqual(await waiting(nsqd), { depth: 1, paused: true })
      await act('orders', 'empty')
      assert.deepEqual(await waiting(nsqd), { depth: 0, paused: true })
      await act('orders', 'unpause')
      assert.deepEqual(await waiting(nsqd), { depth: 0, paused: false })

      await admin.send('DELETE', `/api/nodes/${nsqd.httpAddress}`, { topic: 'orders' })
      assert.equal(await nsqd.topic('orders').catch(() => undefined), undefined)
      await nsqd.postOk('/pub?topic=orders', 'again')
      await eventually(() => lookUp(lookupd, 'orders'), isListed, 'the node is listed again')
      await admin.send('DELETE', '/api/topics/orders')
      assert.equal(await nsqd.topic('orders').catch(() => undefined), undefined)
      await eventually(
        async () => (await registeredNodes(lookupd))[0],
        (node) => node?.topics.length === 0,
        'the topic is unregistered',
      )
    })
  })
}

/** A node with two messages for channel `a` of topic `orders`, which nsqadmin knows. */
async function startWithAdmin(
  t: TestContext,
  binary: Binary,
): Promise<{ lookupd: ReferenceDaemon; nsqd: NsqdProcess; admin: ReferenceDaemon } | undefined> {
  const both = await startBoth(t, binary)
  if (both === undefined) return undefined
  const { lookupd, nsqd } = both
  const admin = await prepareOrSkip(t, () =>
    ReferenceDaemon.start('nsqadmin', [`-lookupd-http-address=${lookupd.httpAddress}`]),
  )
  if (admin === undefined) return undefined
  t.after(() => admin[Symbol.asyncDispose]())
  await nsqd.postOk('/mpub?topic=orders', 'x\ny')
  await nsqd.postOk('/channel/create?topic=orders&channel=a')
  await eventually(() => lookUp(lookupd, 'orders'), channelsAre('a'), 'the channel is known')
  return { ...both, admin }
}

interface Waiting {
  readonly depth: number
  readonly paused: boolean
}

/** What the node itself says of the topic. */
async function waiting(nsqd: NsqdProcess): Promise<Waiting | undefined> {
  const topic = await nsqd.topic('orders')
  return topic && { depth: topic.depth, paused: topic.paused }
}

async function channelsOf(nsqd: NsqdProcess): Promise<Readonly<Record<string, Waiting>>> {
  const channels = (await nsqd.topic('orders'))?.channels ?? []
  return Object.fromEntries(
    channels.map(({ channel_name: name, depth, paused }) => [name, { depth, paused }]),
  )
}
