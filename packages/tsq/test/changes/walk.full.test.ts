// Takes every action that nsqadmin declares, and compares what it says with what the nodes then have.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import type { Outcome, Preview } from '@tsq/admin/changes'
import { ACTION_NAMES, Nsqadmin } from '@tsq/nsqadmin'
import type { Nsqd } from '@tsq/nsqd'
import { Nsqlookupd } from '@tsq/nsqlookupd'
import { until } from '@tsq/testing'

import { Admin, Queue } from '../../src/index.ts'
import { startNsqd } from '../support/tsq.ts'

/** A queue on both nodes, with a schedule of its name. */
interface Scene {
  readonly topic: string
  readonly channel: string
  readonly node: string
  /** Message ids. */
  readonly finished: string
  readonly delayed: string
  readonly revision: string
}

interface Row {
  readonly request: (scene: Scene) => readonly [line: string, body?: object]
  readonly prepare?: (admin: Admin, scene: Scene, nodes: readonly Nsqd[]) => Promise<unknown>
  /** Part of the preview, with the counts. */
  readonly says: RegExp
  readonly isLoss?: true
  /** Whether it has an effect each time. */
  readonly isRepeatable?: true
  /** Whether one node is enough for it. */
  readonly isLocal?: true
}

const onTopic = (action: string) => (scene: Scene) =>
  [`POST /topics/${scene.topic}`, { action }] as const
const onChannel = (action: string) => (scene: Scene) =>
  [`POST /topics/${scene.topic}/workers`, { action }] as const
const onSchedule = (action: string) => (scene: Scene) =>
  [`POST /schedules/${scene.topic}`, { action }] as const
const onDead = (action: string) => (scene: Scene) =>
  ['POST /dead', { action, topic: scene.topic, channel: scene.channel }] as const

const ROWS: Readonly<Record<(typeof ACTION_NAMES)[number], Row>> = {
  create_topic: {
    request: ({ topic }) => ['POST /topics', { topic: `${topic}.new` }],
    says: /^Creates topic/,
    isLocal: true,
  },
  create_channel: {
    request: ({ topic }) => ['POST /topics', { topic, channel: 'new' }],
    says: /^Creates channel/,
  },
  pause_topic: { request: onTopic('pause'), says: /^Pauses topic/ },
  pause_channel: {
    request: onChannel('pause'),
    prepare: (admin, { topic }) => admin.unpauseChannel(topic, 'workers'),
    says: /^Pauses queue/,
  },
  unpause_topic: {
    request: onTopic('unpause'),
    prepare: (admin, { topic }) => admin.pauseTopic(topic),
    says: /^Ends the pause of topic/,
  },
  unpause_channel: { request: onChannel('unpause'), says: /^Ends the pause of queue/ },
  empty_topic: {
    request: onTopic('empty'),
    async prepare(admin, { topic }, nodes) {
      await admin.pauseTopic(topic)
      for (const { httpAddress } of nodes)
        await fetch(`http://${httpAddress}/pub?topic=${topic}`, { method: 'POST', body: '1' })
    },
    says: /^Discards 2 messages of topic/,
    isLoss: true,
  },
  empty_channel: {
    request: onChannel('empty'),
    says: /^Discards 4 jobs \(2 waiting, 2 delayed, 0 running\)/,
    isLoss: true,
  },
  delete_topic: {
    request: ({ topic }) => [`DELETE /topics/${topic}`],
    says: /discards 4 messages.*also discarded: 2 dead jobs/s,
    isLoss: true,
  },
  delete_channel: {
    request: ({ topic }) => [`DELETE /topics/${topic}/workers`],
    says: /discards 4 jobs.*also discarded: 2 dead jobs/s,
    isLoss: true,
  },
  tombstone_topic_producer: {
    request: ({ topic, node }) => [`DELETE /nodes/${node}`, { topic }],
    says: /with its 2 unfinished messages/,
    isLoss: true,
    isLocal: true,
  },
  set_topic: {
    request: ({ topic }) => [`PUT /settings?topic=${topic}`, { max_attempts: '9' }],
    says: /^Saves max_attempts=9/,
  },
  set_channel: {
    request: ({ topic }) => [
      `PUT /settings?topic=${topic}&channel=workers&discard=true`,
      { filter: 'name in x' },
    ],
    says: /The filter skips 4 of 4/,
    isLoss: true,
  },
  seek_channel: {
    request: ({ topic, channel }) => ['POST /seek', { topic, channel, to: 'end' }],
    says: /Skips \d unread jobs/,
    isLoss: true,
    isRepeatable: true,
  },
  publish: {
    request: ({ topic }) => ['POST /publish', { topic, body: '1' }],
    says: /^Publishes 1 message/,
    isRepeatable: true,
    isLocal: true,
  },
  cancel_message: {
    request: ({ topic }) => ['POST /cancel', { topic, publish_id: 'delayed-0' }],
    says: /^Cancels job delayed-0/,
    isLoss: true,
    isLocal: true,
  },
  replace_message: {
    request: ({ topic, delayed }) => [
      'POST /replace',
      { topic, publish_id: 'delayed-0', if_id: delayed, body: '"new"', defer_ms: 0 },
    ],
    says: /keeps its key and options. It is due at once/,
    isLoss: true,
    isLocal: true,
  },
  promote_message: {
    request: ({ topic, channel }) => ['POST /promote', { topic, channel, publish_id: 'delayed-0' }],
    says: /^Ends the delay of job delayed-0/,
    isLocal: true,
  },
  rerun_message: {
    request: ({ topic, channel, finished }) => ['POST /rerun', { topic, channel, id: finished }],
    says: /^Adds the job again/,
    isLocal: true,
  },
  return_dead: { request: onDead('return'), says: /^Retries 2 dead jobs/ },
  drop_dead: { request: onDead('drop'), says: /^Drops 2 dead jobs/, isLoss: true },
  set_schedule: {
    request: ({ topic, revision }) => [
      `PUT /schedules/${topic}`,
      { topic, every: '48h', body: '2', if_revision: revision },
    ],
    says: /^Replaces schedule/,
    isLocal: true,
  },
  run_schedule: {
    request: onSchedule('run'),
    says: /^Runs schedule/,
    isRepeatable: true,
    isLocal: true,
  },
  pause_schedule: { request: onSchedule('pause'), says: /^Pauses schedule/, isLocal: true },
  unpause_schedule: {
    request: onSchedule('unpause'),
    prepare: (admin, { topic }) => admin.pauseSchedule(topic),
    says: /^Resumes schedule/,
    isLocal: true,
  },
  delete_schedule: {
    request: ({ topic }) => [`DELETE /schedules/${topic}`],
    says: /^Deletes schedule/,
    isLoss: true,
    isLocal: true,
  },
}

const LOCAL = {
  tcpAddress: '127.0.0.1:0',
  httpAddress: '127.0.0.1:0',
  broadcastAddress: '127.0.0.1',
}

/** The fields of several responses. */
interface Fields {
  readonly topics:
    | readonly { readonly channels?: readonly Fields[]; [name: string]: unknown }[]
    | null
  readonly schedules: readonly Fields[]
  readonly producers?: readonly unknown[]
  readonly messages?: readonly unknown[]
  readonly queues: readonly unknown[]
  readonly departed: readonly unknown[]
  readonly revision: string
  readonly [name: string]: unknown
}

async function read(address: string, path: string): Promise<Fields> {
  return (await (await fetch(`http://${address}${path}`)).json()) as Fields
}

async function startSite(t: TestContext) {
  const lookupd = await Nsqlookupd.start(LOCAL)
  t.after(() => lookupd.close())
  const options = { nsqlookupdTcpAddresses: [lookupd.tcpAddress], ackAfter: 'write' as const }
  const started = [await startNsqd(t, 1, options), await startNsqd(t, 2, options)]
  // The first by address gets the schedules, and the second is stopped.
  const nodes = started.toSorted((a, b) => (a.httpAddress < b.httpAddress ? -1 : 1))
  const site = await Nsqadmin.start({
    httpAddress: '127.0.0.1:0',
    lookupdHttpAddresses: [lookupd.httpAddress],
    httpClientRequestTimeoutMs: 20_000,
  })
  t.after(() => site.close())
  const admin = new Admin({ lookupd: lookupd.httpAddress })
  t.after(() => admin.close())

  async function send([line, body]: ReturnType<Row['request']>, prefix = '') {
    const [method, path] = line.split(' ') as [string, string]
    const init = { method, body: body === undefined ? null : JSON.stringify(body) }
    const response = await fetch(`http://${site.httpAddress}/api${prefix}${path}`, init)
    const text = await response.text()
    const json = JSON.parse(text) as Preview & { outcome?: Outcome }
    return { text, json, status: json.outcome?.status ?? 'failed' }
  }

  async function sceneFor(topic: string): Promise<Scene> {
    const ids: string[] = []
    for (const [i, { httpAddress: connection }] of nodes.entries()) {
      await using queue = new Queue(topic, { connection, attempts: 1, keepFinished: '1h' })
      queue.on('failed', () => {}).work(({ data }) => assert.ok(data))
      await queue.addBulk([
        { id: `finished-${i}`, data: true },
        { id: `dead-${i}`, data: false },
        { id: `delayed-${i}`, data: true, delay: '1h' },
      ])
      await until('two have ended', async () => {
        const { dead, finished } = await queue.counts()
        return dead === 1 && finished === 1
      })
      await queue.pause()
      await queue.add(true, { id: `waiting-${i}` })
    }
    await until('both nodes are listed', async () => {
      const { producers = [] } = await read(lookupd.httpAddress, `/lookup?topic=${topic}`)
      return producers.length === 2
    })
    for (const publishId of ['finished-0', 'delayed-0'])
      ids.push((await admin.findMessage(topic, { publishId })).id!)
    await admin.setSchedule(topic, { topic, every: '24h', body: '1' })
    const { revision } = await read(site.httpAddress, `/api/schedules/${topic}`)
    const node = nodes[0]!.httpAddress
    return { topic, channel: 'workers', node, finished: ids[0]!, delayed: ids[1]!, revision }
  }

  async function scenes(): Promise<Map<string, Scene>> {
    const all = new Map<string, Scene>()
    for (const name of ACTION_NAMES) {
      const scene = await sceneFor(name)
      await ROWS[name].prepare?.(admin, scene, nodes)
      all.set(name, scene)
    }
    site.sampler.refreshSoon()
    await until('all are sampled', async () => {
      const { queues } = await read(site.httpAddress, '/api/summary/queues')
      return queues.length === all.size
    })
    return all
  }

  /** What the servers have of a scene, read without nsqadmin. */
  async function stateOf({ topic }: Scene, running = nodes): Promise<string> {
    const { topics: names } = await read(lookupd.httpAddress, '/topics')
    const state: unknown[] = [JSON.stringify(names).includes(`"${topic}.new"`)]
    for (const { httpAddress } of running) {
      const { topics } = await read(httpAddress, `/stats?format=json&topic=${topic}`)
      const { schedules } = await read(httpAddress, '/schedules')
      const { left, messages } = await read(
        httpAddress,
        `/dead/list?topic=${topic}&channel=workers`,
      )
      const { paused, depth, settings_fingerprint: settings, channels = [] } = topics?.[0] ?? {}
      state.push([paused, depth, settings, left, messages?.length])
      for (const one of channels)
        state.push(['channel_name', 'paused', 'depth', 'deferred_count'].map((name) => one[name]))
      const own = schedules.find(({ name }) => name === topic)
      state.push(['every', 'paused', 'runs'].map((name) => own?.[name]))
    }
    return JSON.stringify(state)
  }

  return { lookupd, nodes, site, send, scenes, stateOf }
}

test('each action says what it will do, does it, and says so when a stale form repeats it', async (t) => {
  const { lookupd, site, send, scenes, stateOf } = await startSite(t)
  for (const [name, scene] of await scenes()) {
    const row = ROWS[name as keyof typeof ROWS]
    await t.test(name, async () => {
      const request = row.request(scene)
      const before = await stateOf(scene)
      const { json: preview, text } = await send(request, '/preview')
      assert.equal(preview.effect, row.isLoss ? 'loss' : 'change', text)
      assert.match([preview.summary, ...preview.notes].join('\n'), row.says)
      assert.equal(await stateOf(scene), before, 'the preview has had an effect')

      const first = await send(request)
      assert.equal(first.status, 'done', first.text)
      await until('it has an effect', async () => (await stateOf(scene)) !== before)
      const { action, ok, outcome } = site.audit.entries[0]!
      assert.deepEqual([action, ok, outcome], [name, true, first.json.outcome])
      if (row.isRepeatable) return

      // The same form again, which a colleague had open meanwhile. There is nothing left to do.
      const second = await send(request)
      assert.match(second.status, /unchanged|failed/, second.text)
      assert.equal(site.audit.entries[0]!.outcome?.status, second.status)
    })
  }
  const { logged } = await read(lookupd.httpAddress, '/warnings')
  assert.doesNotMatch(JSON.stringify(logged), /ignore/, 'nsqadmin has sent an unknown parameter')
})

test('with a node down, no action is done unless it does not need that node', async (t) => {
  const { lookupd, nodes, send, scenes, stateOf } = await startSite(t)
  const all = await scenes()
  const [running, stopped] = nodes as [Nsqd, Nsqd]
  const { httpAddress: address } = stopped
  await stopped.close()
  await until('it has left', async () => {
    return (await read(lookupd.httpAddress, '/departed')).departed.length === 1
  })
  for (const [name, scene] of all) {
    const row = ROWS[name as keyof typeof ROWS]
    await t.test(name, async () => {
      const request = row.request(scene)
      const before = await stateOf(scene, [running])
      const preview = await send(request, '/preview')
      const { status, text } = await send(request)
      if (row.isLocal) {
        assert.equal(status, 'done', text)
        await until('it has an effect', async () => (await stateOf(scene, [running])) !== before)
        return
      }
      assert.ok(preview.text.includes(address), preview.text)
      assert.notEqual(preview.json.effect, 'none')
      assert.ok(text.includes(address), text)
      assert.match(status, /partial|failed/, text)
    })
  }
})
