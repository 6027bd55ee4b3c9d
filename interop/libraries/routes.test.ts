// Publishes the same events by every route. They must get the same id, key, headers and filter results.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'

import { isFallbackId } from '@tsq/protocol'
import { NsqdProcess, scriptOf, until } from '@tsq/testing'
import { postgresMissing, TestPostgres } from '@tsq/testing/postgres'
import { Client } from 'pg'
import { Admin, EventBus, Outbox, Producer, startOutboxRelay } from 'tsq'

import { buildReference } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'
import { buildDriver, Caller } from './driver.ts'

interface Options {
  readonly id?: string
  readonly key?: string
  readonly headers?: Readonly<Record<string, string>>
}

type Route = (topic: string, body: string, options: Options) => Promise<unknown>

/** Each value as JSON in the body, and as the text of an option. All are different ids and keys. */
const VALUES = [
  { json: '7', text: '7' },
  { json: '"007"', text: '007' },
  { json: '-2.50', text: '-2.5' },
  { json: '9007199254740993', text: '9007199254740993' },
  { json: '9007199254740992', text: '9007199254740992' },
  { json: '"ann"', text: 'ann' },
  { json: '"Ann"', text: 'Ann' },
  { json: '"Zo\\u00eb"', text: 'Zoë' },
  { json: '"سفارش ۷ 🚚"', text: 'سفارش ۷ 🚚' },
  { json: '"a+b&c=\\"<d>\\"/%20"', text: 'a+b&c="<d>"/%20' },
]

/** Each channel's filter, and the indexes of the values that it accepts. */
const FILTERS: Readonly<Record<string, readonly [filter: string, accepted: number[]]>> = {
  body: ['json:/order in 7,Ann,Zoë', [0, 6, 7]],
  header: ['header:Order-No in 7,Ann,Zoë', [0, 6, 7]],
}
const SETTINGS = { order_by: 'json:/order', dedupe_by: 'json:/id' }
const SILENT = { debug() {}, info() {}, warn() {}, error() {} }

const bodyOf = (id: string, order: string): string => `{"id":${id},"order":${order}}`

test('every route', { skip: postgresMissing(), timeout: 300_000 }, async (t) => {
  const programs = await prepareOrSkip(t, () =>
    Promise.all([buildDriver('python'), buildDriver('go'), buildReference('to_nsq')]),
  )
  if (programs === undefined) return
  const [python, go, toNsq] = programs
  await using nsqd = await NsqdProcess.start({ killsOnDispose: true })
  await using postgres = await TestPostgres.start()
  const connection = nsqd.httpAddress
  const create = [scriptOf('tsq'), 'outbox', 'create', `--postgres-url=${postgres.url}`]
  execFileSync(process.execPath, create, { stdio: 'pipe' })
  const client = new Client({ connectionString: postgres.url })
  await client.connect()
  await using db = Object.assign(client, { [Symbol.asyncDispose]: () => client.end() })
  await using _relay = await startOutboxRelay({
    postgresUrl: postgres.url,
    connection,
    pollIntervalMs: 10,
    logger: SILENT,
  })
  await using bus = new EventBus({ connection })
  await using producer = new Producer({ nsqd: nsqd.tcpAddress })
  const admin = new Admin({ nsqd: connection })
  t.after(() => admin.close())

  function library(driver: readonly string[]): Route {
    const callers = new Map<string, Caller>()
    t.after(() => callers.forEach((caller) => caller[Symbol.dispose]()))
    return (topic, body, options) => {
      const config = JSON.stringify({ urls: [`http://${connection}`], topic })
      if (!callers.has(topic)) callers.set(topic, new Caller([...driver, config]))
      return callers.get(topic)!.publish(Buffer.from(body).toString('hex'), { ...options })
    }
  }

  const routes: Readonly<Record<string, Route>> = {
    EventBus: (topic, body, options) => bus.publish(topic, body, options),
    Producer: (topic, body, options) => producer.publish(topic, body, options),
    Python: library(python),
    Go: library(go),
    async outbox(topic, body, options) {
      await db.query('BEGIN')
      await new Outbox().publish(db, topic, Buffer.from(body), options)
      await db.query('COMMIT')
      await until(
        'the relay',
        async () => (await db.query('SELECT FROM tsq_outbox')).rowCount === 0,
      )
    },
    async HTTP(topic, body, { headers, ...named }) {
      const query = new URLSearchParams({ topic, ...named })
      if (headers) query.set('headers_json', JSON.stringify(headers))
      const response = await fetch(`http://${connection}/pub?${query.toString()}`, {
        method: 'POST',
        body,
      })
      assert.equal(await response.text(), 'OK')
    },
    // NSQ's protocol has no options, so this route always depends on the body.
    'go-nsq': async (topic, body) =>
      execFileSync(toNsq, [`--nsqd-tcp-address=${nsqd.tcpAddress}`, `--topic=${topic}`], {
        input: `${body}\n`,
        stdio: 'pipe',
      }),
  }

  async function newTopic(): Promise<string> {
    const topic = nsqd.uniqueTopicName()
    const filtered = Object.entries(FILTERS).map(([name, [filter]]) => [name, { filter }])
    const channels = { all: {}, ...Object.fromEntries(filtered) }
    await admin.setTopicSettings(topic, SETTINGS, { channels })
    return topic
  }

  /** What the channel delivers while nothing is finished: the first event of each key. */
  async function receive(topic: string, channel: string) {
    const url = `http://${connection}/receive?topic=${topic}&channel=${channel}&max=100&wait=0`
    const response = await fetch(url, { method: 'POST' })
    type Received = { body: string; headers?: Record<string, string> }
    return ((await response.json()) as { messages: Received[] }).messages
  }

  const storedIn = async (topic: string) => (await nsqd.channel(topic, 'all'))!.depth

  for (const [name, publish] of Object.entries(routes)) {
    const hasOptions = name !== 'go-nsq'

    await t.test(`${name}: headers and filter results are the same`, async () => {
      const topic = await newTopic()
      const events = VALUES.map(({ json, text }) => ({
        body: bodyOf(json, json),
        options: { id: text, key: text, headers: { 'Order-No': text } },
      }))
      for (const { body, options } of events) await publish(topic, body, options)
      const expected = events.map(({ body, options: { id, key, headers } }) => ({
        body,
        headers: hasOptions ? { ...headers, '##id': id, '##key': key } : {},
      }))
      const all = await receive(topic, 'all')
      assert.deepEqual(
        all.map(({ body, headers }) => ({ body, headers })),
        expected,
      )
      for (const [channel, [, accepted]] of Object.entries(FILTERS)) {
        const wanted = channel === 'header' && !hasOptions ? [] : accepted
        const bodies = (await receive(topic, channel)).map(({ body }) => body)
        assert.deepEqual(
          bodies,
          wanted.map((index) => events[index]!.body),
          channel,
        )
      }
    })

    await t.test(`${name}: an id or key is the same in the body and as an option`, async () => {
      const topic = await newTopic()
      const first = VALUES.map(({ json }) => bodyOf(json, json))
      for (const body of first) await routes['HTTP']!(topic, body, {})
      for (const [index, { json, text }] of VALUES.entries()) {
        // Repeats, and then a further event of the key.
        await publish(topic, first[index]!, {})
        await publish(topic, bodyOf(JSON.stringify(text), json), {})
        if (hasOptions) await publish(topic, '{}', { id: text, key: text })
        await publish(
          topic,
          bodyOf(`"next ${index}"`, hasOptions ? 'null' : JSON.stringify(text)),
          {
            key: text,
          },
        )
      }
      assert.equal(await storedIn(topic), 2 * VALUES.length)
      assert.deepEqual(
        (await receive(topic, 'all')).map(({ body }) => body),
        first,
      )
    })

    await t.test(`${name}: events without an id are all stored`, async () => {
      const topic = await newTopic()
      for (let i = 0; i < 2; i++) await publish(topic, '{}', {})
      assert.equal(await storedIn(topic), 2)
      for (const { headers } of await receive(topic, 'all')) {
        const id = headers?.['##id']
        assert.ok(id === undefined || isFallbackId(Buffer.from(id), 0, id.length), id)
      }
    })
  }
})
