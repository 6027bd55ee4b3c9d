// One table of the event bus's features, run against the libraries of all three languages.
// Each has a program that takes a feature's name, and prints what it has seen as lines of JSON.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

import { NsqdProcess, scriptOf, TempFolder, until } from '@tsq/testing'
import { postgresMissing, TestPostgres } from '@tsq/testing/postgres'

import { buildGoEventProgram, buildPythonForLibrary } from '../../build.ts'
import { interopFolder, repositoryFolder } from '../../folders.ts'
import { prepareOrSkip } from '../../skip.ts'
import { PATIENT, WorkerProcess } from '../driver.ts'

/** Each feature knows the form of its own values. */
type Printed = ReturnType<typeof JSON.parse>

interface Stage {
  readonly language: string
  readonly nsqd: NsqdProcess
  readonly postgres: TestPostgres
  readonly folder: TempFolder
  readonly topic: string
  /** Starts the language's program, and returns a function that waits for its first `count` values. */
  readonly start: (argument?: string) => (count: number) => Promise<Printed[]>
}

const numbers = (count: number): number[] => Array.from({ length: count }, (_, n) => n)

async function publish({ nsqd, topic }: Stage, count: number, hasKeys = false): Promise<void> {
  for (const n of numbers(count)) {
    const key = hasKeys ? `&key=${n % 3}` : ''
    await nsqd.requestOk('POST', `/pub?topic=${topic}${key}`, JSON.stringify({ n }))
  }
}

const span = (operation: string, name: string, more: object = {}, links: string[] = []) => ({
  name: `${operation} ${name}`,
  links,
  attributes: {
    'messaging.system': 'nsq',
    'messaging.operation.name': operation,
    'messaging.operation.type': operation,
    'messaging.destination.name': name,
    ...more,
  },
})

const FEATURES: Readonly<Record<string, (stage: Stage) => Promise<void>>> = {
  /** Typed events that are published at once keep their order, and a repeated id is stored once. */
  async publish({ language, nsqd, topic, start }) {
    await nsqd.createTopic(topic, 'c')
    await nsqd.configureTopic(topic, { dedupe_by: 'header:source,json:/n' })
    const [duplicates] = await start()(1)
    // Node's producer repeats a publish by itself, so its bus cannot tell whose duplicate nsqd has met.
    if (language !== 'Node') assert.deepEqual(duplicates, [true, false])
    const url = `http://${nsqd.httpAddress}/receive?topic=${topic}&channel=c&max=1000`
    const { messages } = (await (await fetch(url, { method: 'POST' })).json()) as {
      messages: { body: string }[]
    }
    const stored = messages.map(({ body }) => JSON.parse(body).n)
    assert.deepEqual(stored, [...numbers(200), 0])
  },

  /** The program's transaction only prints its statement, which is run here. The row carries the context of its span. */
  async transaction({ postgres, topic, start }) {
    const [{ text, values }, sent] = await start()(2)
    const literals = (values as (string | null)[]).map((one) =>
      one === null ? 'NULL' : `$v$${one}$v$`,
    )
    await postgres.query(`PREPARE s AS ${text}; EXECUTE s(${literals.join()})`)
    const select = `SELECT body, key, id, headers FROM tsq_outbox WHERE topic = '${topic}'`
    const rows: Printed[] = await postgres.query(select)
    const { traceparent } = rows[0].headers
    const headers = { source: 'shop', traceparent }
    assert.deepEqual(rows, [{ body: '{"n":1}', key: 'k', id: 'e1', headers }])
    assert.deepEqual(sent, { name: `send ${topic}`, id: traceparent.split('-')[2] })
  },

  /** The handler fails if a batch has event 4, and rejects event 7. */
  async batches(stage) {
    const { nsqd, topic, start } = stage
    await nsqd.createTopic(topic, 'c')
    await nsqd.configureTopic(topic, { order_by: 'key', max_attempts: 1 })
    await publish(stage, 12, true)
    const handled = await start()(10)
    for (const key of numbers(3)) {
      const isOwn = (n: number): boolean => n % 3 === key && n !== 4 && n !== 7
      assert.deepEqual(handled.map(({ n }) => n).filter(isOwn), numbers(12).filter(isOwn))
    }
    assert.equal(Math.max(...handled.map(({ size }) => size)), 3)
    const dead = async (): Promise<string> =>
      JSON.parse(await nsqd.get(`/dead/list?topic=${topic}&channel=c`))
        .messages.map((one: { body_base64: string }) => atob(one.body_base64))
        .join()
    await until('two dead letters', async () => (await dead()) === '{"n":4},{"n":7}', PATIENT)
  },

  /** A consumer begins in the past, is paused and widened, and notices that nsqd has gone. */
  async control(stage) {
    await using nsqd = await NsqdProcess.start()
    const { topic, start } = stage
    await nsqd.createTopic(topic, 'first')
    await nsqd.configureTopic(topic, { retain_for: '1h' })
    const beganMs = Date.now()
    await publish({ ...stage, nsqd }, 1)
    const seen = start(`http://${nsqd.httpAddress}`)
    const [past, whilePaused, atOnce] = await seen(3)
    assert.deepEqual([past.topic, past.channel, whilePaused, atOnce], [topic, 'c', 1, 3])
    assert.ok(Math.abs(past.ms - beganMs) < 60_000)
    await nsqd.end('SIGKILL')
    assert.equal((await seen(4))[3], 'disconnected')
  },

  /** An event, a batch and a job, each sent and then handled. */
  async tracing({ nsqd, topic, start }) {
    for (const name of [topic, `${topic}-batch`]) await nsqd.createTopic(name, 'c')
    const spans = await start()(7)
    const [batch, jobs] = [`${topic}-batch`, `${topic}-jobs`]
    const group = 'messaging.consumer.group.name'
    const id = { 'messaging.message.id': 'id' }
    const expected = [
      span('process', topic, { [group]: 'c', ...id, 'error.type': 'dead_letter' }, [
        `send ${topic}`,
      ]),
      span('process', batch, { [group]: 'c', 'messaging.batch.message_count': 2 }, [
        `send ${batch}`,
        `send ${batch}`,
      ]),
      span('process', jobs, { [group]: 'workers', ...id }, [`send ${jobs}`]),
      ...[topic, batch, batch, jobs].map((name) => span('send', name)),
    ]
    for (const { attributes } of spans) {
      delete attributes['server.address']
      delete attributes['server.port']
      if (/^[\da-f]{16}$/.test(attributes['messaging.message.id'])) Object.assign(attributes, id)
    }
    const sorted = spans.toSorted((a, b) => (a.name < b.name ? -1 : Number(a.name > b.name)))
    assert.deepEqual(sorted, expected)
  },

  /** A test's own broker applies a topology's filter. */
  async double({ folder, topic, start }) {
    const file = folder.at(`${topic}.toml`)
    writeFileSync(file, `[topics.${topic}.channels.c]\nfilter = "json:/n in 1,3"\n`)
    assert.deepEqual(await start(file)(1), [[1, 3]])
  },
}

test(
  'the event bus has the same features in each language',
  { skip: postgresMissing(), concurrency: true, timeout: 300_000 },
  async (t) => {
    const built = await prepareOrSkip(t, () =>
      Promise.all([buildGoEventProgram(), buildPythonForLibrary()]),
    )
    if (built === undefined) return
    const programs = {
      Node: [process.execPath, join(import.meta.dirname, 'program.js')],
      Python: [built[1], '-u', join(interopFolder, 'libraries/events/event_program.py')],
      Go: [built[0]],
    }
    const env = [
      'env',
      `PYTHONPATH=${join(repositoryFolder, 'clients/python/src')}`,
      `TSQ_COMMAND=${process.execPath} ${scriptOf('tsq')}`,
    ]
    using folder = new TempFolder('event-features')
    await using nsqd = await NsqdProcess.start()
    await using postgres = await TestPostgres.start()
    const create = [scriptOf('tsq'), 'outbox', 'create', `--postgres-url=${postgres.url}`]
    await promisify(execFile)(process.execPath, create)

    async function check(language: string, command: string[], feature: string): Promise<void> {
      const topic = `${language}-${feature}`
      let program: WorkerProcess | undefined
      const start: Stage['start'] = (argument = `http://${nsqd.httpAddress}`) => {
        const own = (program = new WorkerProcess(
          [...env, ...command, feature, argument, topic],
          folder.at(topic),
        ))
        const values = () =>
          [...own.output.matchAll(/^= (.*)\n/gm)].map(([, json]) => JSON.parse(json!))
        return async (count) => {
          await until('its output', () => values().length >= count || !own.isRunning, PATIENT)
          assert.ok(values().length >= count)
          return values()
        }
      }
      try {
        await FEATURES[feature]!({ language, nsqd, postgres, folder, topic, start })
      } catch (error) {
        t.diagnostic(`${topic}: ${program?.output}`)
        throw error
      } finally {
        program?.[Symbol.dispose]()
      }
    }

    await Promise.all(
      Object.entries(programs).map(async ([language, command]) => {
        for (const feature of Object.keys(FEATURES))
          await t.test(`${language}: ${feature}`, () => check(language, command, feature))
      }),
    )
  },
)
