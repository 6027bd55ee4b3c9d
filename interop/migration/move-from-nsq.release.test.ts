// docs/guides/migrate/move-from-nsq.md, done by its own commands: three nodes of NSQ 1.3.0 with a backlog
// and live traffic become ours one by one, and go back.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '@tsq/testing'
import { buildReference } from '../build.ts'
import { ReferenceDaemon } from '../daemons/discovery.ts'
import { repositoryFolder } from '../folders.ts'
import { GuideNode } from './guide-node.ts'
import { prepareOrSkip } from '../skip.ts'
import { ARRIVAL, arrival, consume, post } from './traffic.ts'

const BACKLOG = 1_500
const DEFERRED = 30
const HOUR_MS = 3_600_000
const LIVE_EVERY_MS = 5
const options = {
  timeout: 15 * 60_000,
  skip: process.platform !== 'linux' && "The guide's commands are for Linux.",
}

void test('the guide moves a cluster from NSQ and back, nothing missing', options, async (t) => {
  const lookupd = await prepareOrSkip(t, () => ReferenceDaemon.start('nsqlookupd'))
  if (lookupd === undefined) return
  t.after(() => lookupd[Symbol.asyncDispose]())
  const nodes: GuideNode[] = []
  for (let i = 0; i < 3; i++) nodes.push(await GuideNode.start(t, lookupd))
  const publisher = new Publisher(nodes)
  await publisher.createChannels()
  for (let i = 0; i < BACKLOG; i++) await publisher.publish(i < DEFERRED ? HOUR_MS : 0)

  const archive = await consume(t, lookupd, 'orders', 'archive')
  const guide = readGuide()
  let billing: ReadonlySet<string>
  const publishing = publisher.run()
  try {
    for (const node of nodes) {
      for (const section of ['Before', 'Move a node', 'When the old files may go']) {
        await node.run(t, guide.get(section) ?? assert.fail(section))
      }
      assert.equal(basename(dirname(node.program)), '.bin')
    }
    billing = await consume(t, lookupd, 'orders', 'billing')
    await arrival(publisher.published, { archive, billing })

    for (const node of nodes) {
      await node.run(t, guide.get('The way back') ?? assert.fail())
      assert.equal(node.program, await buildReference('nsqd'))
    }
  } finally {
    publisher.stop()
    await publishing
  }
  const report = await consume(t, lookupd, 'events', 'report')
  await arrival(publisher.published, { archive, billing, report })
  t.diagnostic(`${publisher.published.length} messages`)
})

void test('the guide recovers from moves that go wrong, nothing missing', options, async (t) => {
  const lookupd = await prepareOrSkip(t, () => ReferenceDaemon.start('nsqlookupd'))
  if (lookupd === undefined) return
  t.after(() => lookupd[Symbol.asyncDispose]())
  const node = await GuideNode.start(t, lookupd)
  const guide = readGuide()
  const follow = (section: string): Promise<void> =>
    node.run(t, guide.get(section) ?? assert.fail(section))
  const publisher = new Publisher([node])
  const publishSome = async (): Promise<void> => {
    for (let i = 0; i < 150; i++) await publisher.publish()
  }
  await publisher.createChannels()
  // No client uses the first tsq. The second takes messages, and NSQ is started on its data path by mistake.
  await publishSome()
  await follow('Move a node')
  await follow('If the move fails')
  await publishSome()
  await assert.rejects(follow('When the old files may go'), /in use by another nsqd/)
  await follow('Move a node')
  await publishSome()
  await follow('If the move fails')
  await publishSome()
  const move = guide.get('Move a node')!
  await node.run(t, move.slice(0, move.indexOf('curl')))
  await until('nsqd refuses to start', () => node.exitCode === 1, ARRIVAL)
  await assert.rejects(follow('When the old files may go'), /used by both tsq and NSQ/)

  const archive = await consume(t, lookupd, 'orders', 'archive')
  const billing = await consume(t, lookupd, 'orders', 'billing')
  const report = await consume(t, lookupd, 'events', 'report')
  await follow('If both have run')
  await arrival(publisher.published, { archive, billing, report })
  await follow('When the old files may go')

  // A later change is not reported as a difference from NSQ, for which `tsq import` would exit with 1.
  assert.ok(await post(`http://${node.httpAddress}/channel/pause?topic=orders&channel=billing`))
  await node.run(t, 'systemctl stop nsqd; /opt/tsq/bin/tsq import /var/lib/nsqd')
})

void test("the way back starts NSQ with tsq's channels and no old backlog", options, async (t) => {
  const lookupd = await prepareOrSkip(t, () => ReferenceDaemon.start('nsqlookupd'))
  if (lookupd === undefined) return
  t.after(() => lookupd[Symbol.asyncDispose]())
  const node = await GuideNode.start(t, lookupd)
  const guide = readGuide()
  const publisher = new Publisher([node])
  await publisher.createChannels()
  await publisher.publish()
  await node.run(t, guide.get('Move a node')!)
  for (const change of [
    'channel/create?topic=orders&channel=nightly',
    'channel/pause?topic=orders&channel=billing',
    'channel/delete?topic=orders&channel=archive',
    'topic/pause?topic=events',
  ]) {
    assert.ok(await post(`http://${node.httpAddress}/${change}`))
  }

  // nsqd creates this directory before it moves a backlog into the cluster.
  await node.run(t, 'mkdir /var/lib/nsqd/shards')
  await assert.rejects(node.run(t, guide.get('If the move fails')!), /has replicated its backlog/)
  assert.equal(basename(dirname(node.program)), '.bin')

  const back = guide.get('The way back')!
  await node.run(t, back.slice(0, back.indexOf('$tsq_nsqd')))
  assert.equal(node.program, await buildReference('nsqd'))
  await until('NSQ takes a message', () => post(`http://${node.httpAddress}/pub?topic=other`, 'a'))
  const stats = await (await fetch(`http://${node.httpAddress}/stats`)).text()
  const queues = Array.from(
    stats.matchAll(/(\*P )?\[(\w+) *\] depth: (\d+)/g),
    ([, paused, name, depth]) => `${name} ${depth}${paused === undefined ? '' : ' paused'}`,
  )
  assert.deepEqual(queues, [
    'events 0 paused',
    'report 0',
    'orders 0',
    'billing 0 paused',
    'nightly 0',
    'other 1',
  ])
})

// GuideNode maps every host to loopback, so running the commands cannot show this.
void test("the guide's drains can be reached at the address that they advertise", () => {
  for (const section of ['If both have run', 'The way back']) {
    const listeners = readGuide()
      .get(section)!
      .matchAll(/ --(?:tcp|https?)-address=([\d.]+)/g)
    assert.deepEqual(new Set(Array.from(listeners, ([, host]) => host)), new Set(['0.0.0.0']))
  }
})

/** The commands under each main heading of the page. */
function readGuide(): ReadonlyMap<string, string> {
  const sections = readFileSync(
    join(repositoryFolder, 'docs/guides/migrate/move-from-nsq.md'),
    'utf8',
  )
    .split(/^## /m)
    .slice(1)
  return new Map(
    sections.map((section) => {
      const blocks = Array.from(section.matchAll(/^```sh\n(.*?)^```$/gms), ([, block]) => block)
      return [section.slice(0, section.indexOf('\n')), blocks.join('')]
    }),
  )
}

/** Publishes each message to both topics, at the next node that takes it. */
class Publisher {
  /** The acknowledged messages. */
  readonly published: string[] = []
  readonly #nodes: readonly GuideNode[]
  #turn = 0
  #isStopped = false

  constructor(nodes: readonly GuideNode[]) {
    this.#nodes = nodes
  }

  async createChannels(): Promise<void> {
    for (const { httpAddress } of this.#nodes) {
      const isUp = (): Promise<boolean> => post(`http://${httpAddress}/topic/create?topic=orders`)
      await until('nsqd answers', isUp)
      assert.ok(await post(`http://${httpAddress}/topic/create?topic=events`))
      for (const channel of [
        'orders&channel=archive',
        'orders&channel=billing',
        'events&channel=report',
      ]) {
        assert.ok(await post(`http://${httpAddress}/channel/create?topic=${channel}`))
      }
    }
  }

  async publish(delayMs = 0): Promise<void> {
    const body = `message ${this.published.length}`
    for (const topic of ['orders', 'events']) {
      await until('a node takes a message', () => {
        const { httpAddress } = this.#nodes[this.#turn++ % this.#nodes.length]!
        return post(`http://${httpAddress}/pub?topic=${topic}&defer=${delayMs}`, body)
      })
    }
    this.published.push(body)
  }

  async run(): Promise<void> {
    while (!this.#isStopped) {
      await this.publish()
      await sleep(LIVE_EVERY_MS)
    }
  }

  stop(): void {
    this.#isStopped = true
  }
}
