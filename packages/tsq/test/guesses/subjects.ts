// How to get an instance of each public class, and a valid value for each parameter.

import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import type { TestContext } from 'node:test'

import { z } from 'zod'

import * as tsq from '../../src/index.ts'
import * as gossip from '../../src/memberlist.ts'
import * as nsqjs from '../../src/nsqjs.ts'

/** Collects what a guess has opened, and closes it in reverse order. */
export class Scene {
  readonly #opened: { close(): unknown }[] = []
  readonly broker: tsq.InMemoryBroker
  /** A port that leads to the broker, for the classes that take only an address. */
  readonly port: number

  private constructor(broker: tsq.InMemoryBroker, port: number) {
    this.broker = broker
    this.port = port
  }

  static async open(t: TestContext): Promise<Scene> {
    const broker = await tsq.openBroker({ inMemory: true })
    const server = createServer({ noDelay: true }, (socket) =>
      pipeline(socket, broker.connect(), socket, () => {}),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.after(async () => {
      server.close()
      await broker.close()
    })
    return new Scene(broker, (server.address() as AddressInfo).port)
  }

  keep<T>(thing: T): T {
    const closable = thing as {
      close?: () => unknown
      on?: (name: string, run: () => void) => void
    }
    if (typeof closable?.close !== 'function') return thing
    if (thing instanceof tsq.EventBus) thing.on('warning', (text) => process.emitWarning(text))
    if (thing instanceof tsq.Queue) thing.on('warning', (text) => process.emitWarning(text))
    if (thing instanceof Object && 'emit' in thing) closable.on!('error', () => {})
    this.#opened.push(closable as { close(): unknown })
    return thing
  }

  async close(): Promise<void> {
    for (const thing of this.#opened.splice(0).toReversed()) await thing.close()
  }
}

const NO_SERVER = '127.0.0.1:1'
const KEY = new Uint8Array(16)
const LOOPBACK = { bind: { address: '127.0.0.1', port: 0 }, name: 'self' }
const SILENT = { debug() {}, info() {}, warn() {}, error() {} }
const schema = z.unknown()
let count = 0

async function delivered(scene: Scene): Promise<tsq.Message> {
  const topic = `t${count++}`
  const { broker: nsqd } = scene
  await scene.keep(new tsq.Producer({ nsqd })).publish(topic, '{}')
  const consumer = scene.keep(new tsq.Consumer({ nsqd, topic, channel: 'c', closeTimeoutMs: 0 }))
  return new Promise((resolve) => {
    consumer.run((message) => {
      message.disableAutoResponse()
      resolve(message)
    })
  })
}

async function queueOf(scene: Scene): Promise<tsq.Queue> {
  const queue = new tsq.Queue(`q${count++}`, {
    connection: scene.broker,
    closeTimeoutMs: 0,
    leases: false,
  })
  await scene.keep(queue).ready()
  return queue.on('failed', () => {})
}

async function running(scene: Scene): Promise<tsq.Job> {
  const queue = await queueOf(scene)
  await queue.add({})
  return new Promise((resolve) => {
    queue.work((job) => {
      job.message.disableAutoResponse()
      resolve(job)
    })
  })
}

/** By the name under which a class is exported, or else by what returns the instance. */
export const INSTANCES: Readonly<Record<string, (scene: Scene) => unknown>> = {
  Producer: ({ broker }) => new tsq.Producer({ nsqd: broker }),
  ProducerPool: ({ port }) => new tsq.ProducerPool({ nsqd: `127.0.0.1:${port}` }),
  Consumer: ({ broker }) => new tsq.Consumer({ nsqd: broker, topic: 'idle', channel: 'c' }),
  Queue: queueOf,
  EventBus: ({ broker }) => new tsq.EventBus({ connection: broker, closeTimeoutMs: 0 }),
  Admin: ({ broker }) => new tsq.Admin({ nsqd: broker }),
  Outbox: () => new tsq.Outbox(),
  Reader: () => new nsqjs.Reader('t', 'c', { nsqdTCPAddresses: NO_SERVER }),
  Writer({ port }) {
    const writer = new nsqjs.Writer('127.0.0.1', port)
    writer.connect()
    return writer
  },
  Message: async (scene) => new nsqjs.Message(await delivered(scene), 0),
  Memberlist: () => gossip.Memberlist.create(LOOPBACK),
  Keyring: () => new gossip.Keyring([KEY]),
  "a consumer's message": delivered,
  "a queue's worker": async (scene) => (await queueOf(scene)).work(() => {}),
  "a worker's job": running,
  'a broker in memory': () => tsq.openBroker({ inMemory: true }),
}

/** Valid arguments for each exported function, constructor and static method. */
export const ARGUMENTS: Readonly<Record<string, (scene: Scene) => Record<string, unknown>>> = {
  Producer: ({ broker }) => ({ options: { nsqd: broker } }),
  ProducerPool: () => ({ options: { nsqd: NO_SERVER } }),
  Consumer: ({ broker }) => ({ options: { nsqd: broker, topic: 'idle', channel: 'c' } }),
  Queue: ({ broker }) => ({ name: `q${count++}`, options: { connection: broker } }),
  EventBus: ({ broker }) => ({ options: { connection: broker } }),
  Admin: ({ broker }) => ({ options: { nsqd: broker } }),
  Outbox: () => ({ options: {} }),
  Reader: () => ({ topic: 't', channel: 'c', options: { nsqdTCPAddresses: NO_SERVER } }),
  Writer: () => ({ host: '127.0.0.1', port: 1, options: {} }),
  Keyring: () => ({ keys: [KEY] }),
  'Memberlist.create': () => ({ options: LOOPBACK }),
  createTestJob: () => ({ options: { data: {} } }),
  encodeJson: () => ({ typedTopic: { topic: 't', schema }, value: {} }),
  exponentialBackoff: () => ({ multiplierMs: 5 }),
  fullJitterBackoff: () => ({ multiplierMs: 5, random: () => 0.5 }),
  openBroker: () => ({ options: { inMemory: true } }),
  startOutboxRelay: ({ broker }) => ({
    options: { postgresUrl: `postgres://app@${NO_SERVER}/shop`, nsqd: broker, logger: SILENT },
  }),
  tracing: () => ({ options: {} }),
  lan: () => ({}),
  local: () => ({}),
  wan: () => ({}),
}

/** A valid argument for each name of a method's parameter. */
export const SAMPLES: Readonly<Record<string, unknown>> = {
  address: NO_SERVER,
  backoff: true,
  bodies: ['a'],
  body: 'a',
  bytes: new Uint8Array(1),
  callback: (error?: Error) => error && process.emitWarning(error.message),
  changes: { priority: 1 },
  channel: 'c',
  copy: 'none',
  count: 1,
  data: {},
  declaration: {},
  definition: { topic: 't', body: 'a', every: '1h' },
  delay: 1,
  delayMs: 1,
  destination: 'd',
  filter: 'json:/a = 1',
  handler: () => {},
  hard: true,
  host: '127.0.0.1',
  id: 'a',
  jobs: [{ data: {} }],
  key: KEY,
  member: 'self',
  ms: 0,
  progress: 1,
  msg: 'a',
  msgs: 'a',
  name: 'a',
  node: 'none',
  options: {},
  port: 1,
  position: 'beginning',
  publishId: 'a',
  reason: 'why',
  settings: {},
  source: 'c',
  state: { local: () => new Uint8Array(), merge: () => {} },
  targets: [],
  timeMs: 1,
  topic: 't',
  transaction: { query: async () => ({ rows: [] }) },
  type: 0,
  typedTopic: { topic: 't', schema },
  value: {},
  values: [{}],
}
