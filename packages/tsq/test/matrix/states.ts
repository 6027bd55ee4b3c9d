// Each kind of state that a node holds: how to create it, and how to see whether it still exists.
// Every state has a topic of its own, with the channel `c`.

import assert from 'node:assert/strict'

import type {
  ChannelSummary,
  DeadLetterList,
  EffectiveSettings,
  Schedule,
  TopicSummary,
} from '@tsq/admin/api'
import type { CallsResponse, JobAnswer } from '@tsq/protocol'

import type { Node, World } from './world.ts'

/** On how many of the nodes that need it a state exists. */
export type Presence = 'all' | 'some' | 'none'

export interface State {
  readonly topic: string
  /** Settings of the topic that the state depends on. */
  readonly needs?: string
  /** Creates a state that belongs to messages, or to the first node. */
  stage?(world: World, topic: string): Promise<unknown>
  /** Creates a state that every node must have. `%` stands for the topic. */
  readonly command?: string
  probe(world: World, topic: string): Promise<Presence>
}

interface Received {
  readonly messages: readonly { readonly token: string }[]
}

interface Listed {
  readonly messages: readonly { readonly result_json?: string }[]
}

interface Stats {
  readonly topics: readonly { readonly duplicate_count?: number }[] | null
}

/** One node in the output of `topic show`, or of `topic list`. */
type NodeView = EffectiveSettings & { readonly topics: readonly TopicSummary[] }

const MESSAGE = '{"id":1}'
const RESULT = '42'

export const STATES = {
  'waiting messages': {
    topic: 'waiting',
    stage: publish,
    probe: isDelivered,
  },
  'deferred messages': {
    topic: 'deferred',
    stage: (world, topic) => publish(world, `${topic}&defer=3000000`),
    probe: (world, topic) => inChannel(world, topic, ({ deferred }) => deferred),
  },
  'jobs with children': {
    topic: 'family',
    needs: 'dedupe_by=id track_ids=yes keep_results=yes',
    async stage(world, topic) {
      const add = { op: 'add', topic, id: 'doc', body: MESSAGE, children: [{ body: MESSAGE }] }
      const body = JSON.stringify({ calls: [{ ...add, each_node: true }] })
      const { replies } = await world.http<CallsResponse>(world.first, 'POST', '/calls', body)
      assert.equal(replies[0]!.outcome, 'done', JSON.stringify(replies))
    },
    // The child waits, and so its parent is still deferred.
    probe: (world, topic) => inChannel(world, topic, ({ depth, deferred }) => depth * deferred),
  },
  'running messages': {
    topic: 'running',
    stage: (world, topic) => handle(world, topic),
    probe: (world, topic) => inChannel(world, topic, ({ depth, inFlight }) => depth + inFlight),
  },
  'messages in a paused topic': {
    topic: 'held',
    async stage(world, topic) {
      await world.must(`topic pause ${topic}`)
      await publish(world, topic)
    },
    async probe(world, topic) {
      await world.json(`topic unpause ${topic}`)
      return isDelivered(world, topic)
    },
  },
  'dead letters': {
    topic: 'failed',
    stage: (world, topic) => handle(world, topic, 'reject'),
    async probe(world, topic) {
      await world.must(`channel create ${topic} c`)
      return exactlyOne((await world.json<DeadLetterList>(`dead list ${topic} c`))?.count)
    },
  },
  records: {
    topic: 'recorded',
    needs: 'keep_finished=1d keep_results=yes',
    stage: (world, topic) => handle(world, topic, 'finish'),
    async probe(world, topic) {
      // Not with `tsq list`, which follows a node's peers. Simulated ones have no real address.
      const target = `/channel/messages?topic=${topic}&channel=c&state=finished`
      let count = 0
      for (const node of world.running) {
        await world.http(node, 'POST', `/topic/create?topic=${topic}`)
        await world.http(node, 'POST', `/channel/create?topic=${topic}&channel=c`)
        const { logs } = await world.http<{ logs: Listed[] }>(node, 'GET', target)
        const records = logs.flatMap(({ messages }) => messages)
        for (const record of records) assert.equal(record.result_json, RESULT)
        count += records.length
      }
      return exactlyOne(count)
    },
  },
  history: {
    topic: 'retained',
    needs: 'retain_for=1h',
    stage: (world, topic) => handle(world, topic, 'finish'),
    async probe(world, topic) {
      const line = `channel create ${topic} replay beginning`
      return exactlyOne((await world.json<{ messages: number }>(line))?.messages)
    },
  },
  ids: {
    topic: 'unique',
    needs: 'dedupe_by=json:/id dedupe_for=1h',
    stage: (world, topic) => handle(world, topic, 'finish'),
    async probe(world, topic) {
      await publish(world, topic)
      let duplicates = 0
      for (const node of world.running) {
        const { topics } = await world.http<Stats>(
          node,
          'GET',
          `/stats?format=json&include_mem=false&include_clients=false&topic=${topic}`,
        )
        duplicates += topics?.[0]?.duplicate_count ?? 0
      }
      return exactlyOne(duplicates)
    },
  },
  schedules: {
    topic: 'timed',
    stage: (world, topic) =>
      world.must(
        `schedule set nightly --every=24h ${topic} tick --nsqd-http-address=${world.first.address}`,
      ),
    probe: async (world) =>
      exactlyOne((await world.json<{ schedules: Schedule[] }>('schedule list'))!.schedules.length),
  },
  "a queue's schedules": {
    topic: 'recurring',
    needs: 'dedupe_by=id track_ids=yes',
    async stage(world, topic) {
      const call = { op: 'schedule', topic, id: 'a', definition: { every: '24h', body: '1' } }
      assert.equal((await askNode(world, world.first, call)).result, 'added')
    },
    async probe(world, topic) {
      let count = 0
      for (const node of world.mode === 'without NATS' ? world.running : [world.running[0]!]) {
        const reply = await askNode(world, node, { op: 'list_schedules', topic })
        assert.ok(reply.schedule_page ?? reply.code === 'TOPIC_NOT_FOUND', JSON.stringify(reply))
        count += reply.schedule_page?.schedules.length ?? 0
      }
      return exactlyOne(count)
    },
  },
  'topic settings': {
    topic: 'limited',
    command: 'topic set % max_depth=77',
    probe: (world, topic) =>
      onEveryNode(world, topic, `topic show ${topic}`, ({ own }) => own['max_depth'] === '77'),
  },
  'channel settings': {
    topic: 'retried',
    command: 'channel set % c max_attempts=7',
    probe: (world, topic) =>
      onEveryNode(
        world,
        topic,
        `topic show ${topic}`,
        ({ channels }) => channels['c']?.['max_attempts'] === '7',
      ),
  },
  channels: {
    topic: 'bare',
    command: 'channel create % c',
    probe: (world, topic) =>
      topicOnEveryNode(world, topic, ({ channels }) => channels.length === 1),
  },
  'topic pauses': {
    topic: 'stopped',
    command: 'topic pause %',
    probe: (world, topic) => topicOnEveryNode(world, topic, ({ paused }) => paused),
  },
  'channel pauses': {
    topic: 'halted',
    command: 'channel pause % c',
    probe: (world, topic) =>
      topicOnEveryNode(world, topic, ({ channels }) => channels[0]?.paused === true),
  },
} satisfies Record<string, State>

export type StateName = keyof typeof STATES

/** Creates a state's topic and channel, and the state itself unless a command does that. */
export async function prepare(world: World, state: State): Promise<void> {
  const { topic, needs = '' } = state
  const settings = `${needs} ${world.mode === 'partitioned' ? 'partitions=2' : ''}`.trim()
  await world.must(settings === '' ? `topic create ${topic}` : `topic set ${topic} ${settings}`)
  if (state !== STATES.channels) await world.must(`channel create ${topic} c`)
  await state.stage?.(world, topic)
}

async function askNode(world: World, node: Node, call: object) {
  const body = JSON.stringify({ calls: [{ ...call, each_node: true }] })
  type Reply = JobAnswer & { readonly code?: string }
  return (await world.http<{ replies: Reply[] }>(node, 'POST', '/calls', body)).replies[0]!
}

function publish(world: World, topic: string): Promise<unknown> {
  return world.http(world.running[0]!, 'POST', `/pub?topic=${topic}`, MESSAGE)
}

/** Publishes a message and receives it. Without a response it stays in flight. */
async function handle(world: World, topic: string, response?: 'finish' | 'reject'): Promise<void> {
  await publish(world, topic)
  const target = `/receive?topic=${topic}&channel=c&wait=10s&lease=15m`
  const { messages } = await world.http<Received>(world.first, 'POST', target)
  assert.equal(messages.length, 1)
  const result = response === 'finish' ? `&result_json=${RESULT}` : ''
  if (response !== undefined)
    await world.http(world.first, 'POST', `/${response}?token=${messages[0]!.token}${result}`)
}

async function isDelivered(world: World, topic: string): Promise<Presence> {
  await world.settle(500)
  let count = 0
  for (const node of world.running) {
    const target = `/receive?topic=${topic}&channel=c&max=10&wait=${world.mode === 'without NATS' ? 0 : 3}s`
    count += (await world.http<Received>(node, 'POST', target)).messages.length
  }
  return exactlyOne(count)
}

async function inChannel(
  world: World,
  topic: string,
  count: (channel: ChannelSummary) => number,
): Promise<Presence> {
  const [channel] =
    (await world.json<{ channels: ChannelSummary[] }>(`channel list ${topic}`))?.channels ?? []
  return exactlyOne(channel && count(channel))
}

/** A producer may use any node, so each gets a message first. That also brings back a deleted topic. */
async function onEveryNode(
  world: World,
  topic: string,
  line: string,
  has: (node: NodeView) => boolean,
): Promise<Presence> {
  for (const node of world.running) await world.http(node, 'POST', `/pub?topic=${topic}`, 'x')
  await world.settle(500)
  const { nodes } = (await world.json<{ nodes: NodeView[] }>(line))!
  const count = nodes.filter(has).length
  return count === 0 ? 'none' : count === world.running.length ? 'all' : 'some'
}

function topicOnEveryNode(
  world: World,
  topic: string,
  has: (topic: TopicSummary) => boolean,
): Promise<Presence> {
  return onEveryNode(world, topic, 'topic list', ({ topics }) =>
    topics.some((one) => one.name === topic && has(one)),
  )
}

function exactlyOne(count = 0): Presence {
  assert.ok(count <= 1, `it exists ${count} times`)
  return count === 1 ? 'all' : 'none'
}
