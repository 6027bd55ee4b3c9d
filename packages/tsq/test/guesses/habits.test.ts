// Calls that users of other tools write, and what each must do or say.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'

import {
  Consumer,
  EventBus,
  type Message,
  Producer,
  Queue,
  type QueueOptions,
} from '../../src/index.ts'
import { setUp } from '../queue/set-up.ts'
import { outcomeOf } from './outcome.ts'

/** Passes a value that the types forbid, as plain JavaScript can. */
const any = (value: unknown): never => value as never
const loosely = (target: object) => target as Record<string, (...given: unknown[]) => unknown>

async function assertSays(how: 'refuses' | 'warns', call: () => unknown, text: RegExp) {
  const outcome = await outcomeOf(call)
  assert.match(outcome.text, text)
  assert.equal(outcome.error === undefined, how === 'warns', outcome.text)
}

test('an add that would store or do something wrong is refused, and stores nothing', async (t) => {
  const queue = (await setUp(t)).open()
  const circular: Record<string, unknown> = {}
  circular['self'] = circular
  const cases: [unknown[], RegExp][] = [
    [[{}, new Date()], /options such as { delay, id } as its second argument, not a Date/],
    [[Promise.resolve({ to: 'ann' })], /it is a Promise, which becomes {}; await it/],
    [[new Map([[1, 2]])], /it is a Map.*Object\.fromEntries/],
    [[{ all: [{ user: Promise.resolve() }] }], /"user" is a Promise/],
    [[[{ seen: new Set([1]) }, ...Array.from({ length: 2_000 }, () => ({}))]], /"seen" is a Set/],
    [['welcome', { id: 'a' }], /the data comes first: add\(data, { name }\)/],
    [['cleanup', {}], /the data comes first/],
    [[{}, { key: 'a' }], /unless its queue has orderBy/],
    [[{}, {}, { delay: 5 }], /has no argument 3/],
    [[circular], /cannot be written as JSON/],
    [[{}, { timeout: 5 }], /"timeout": to limit how long the job runs, write maxRunTime/],
    [[{}, { timeoutMs: 5 }], /write maxRunTime/],
    [[{}, { max_retries: 5 }], /write attempts/],
    [[{}, { reuse_id: true }], /write reuseId/],
    [[{}, { dealy: 5 }], /did you mean delay/],
    [[{}, { delay: '1500' }], /string without a unit/],
    [[{}, { attempts: '3' }], /not a string/],
    [[{}, { retry: false }], /attempts: 1 never retries/],
    [[{}, { maxRunTime: 30 }], /from 1 s to 7 days, in milliseconds/],
  ]
  for (const [given, text] of cases)
    await assertSays('refuses', () => loosely(queue)['add']!(...given), text)
  assert.deepEqual((await queue.list()).jobs, [])
})

test('an add that may be meant works, with a warning', async (t) => {
  const queue = (await setUp(t)).open()
  await assertSays('warns', () => queue.add({}, { retry: 10 }), /number of runs write attempts/)
})

test('calls that are right cause no warning', async (t) => {
  const queue = (await setUp(t)).open({ retry: 0, attempts: 3 })
  const { text } = await outcomeOf(async () => {
    await queue.add('welcome')
    await queue.add('account-7', { id: 'account-7' })
    await queue.add('welcome', { id: 'a', delay: '1h' })
    await queue.add('https://example.com/?a=1', { id: 'b' })
    await queue.add({ tags: {}, seen: new Set(), at: new Date(), url: new URL('http://a/') })
    await queue.add({})
    queue.on('failed', (error, job) => [error, job]).once('completed', ({ id }) => id)
    await Promise.all(['a', 'b'].map(queue.find.bind(queue)))
    await loosely(queue)['close']!('SIGTERM', 15)
  })
  assert.equal(text, '')
})

for (const [options, runs, warning] of [
  [{ retry: false }, 1, /is read as attempts: 1/],
  [{ retry: false, attempts: 3 }, 3, /follow each other at once/],
  [{ retry: 0 }, 5, /still runs again/],
  [{ retry: '0s', attempts: Infinity }, 9, /^$/],
] as const) {
  test(`with ${inspect(options)}, a job that fails eight times has ${runs} runs`, async (t) => {
    const { broker, open, reports } = await setUp(t)
    let count = 0
    const { text } = await outcomeOf(async () => {
      const queue = open(any(options))
      queue.work(() => assert.ok(++count > 8))
      await queue.add({})
      await broker.advance(1_000)
    })
    assert.match(text, warning)
    assert.equal(count, runs)
    assert.doesNotMatch(reports.join(), /still retried/)
  })
}

test('a job that is postponed until now runs again at once, without using an attempt', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open<number>({ retry: '1h' })
  const delays = [0, '0', -5, new Date(0), 'Sun, 06 Nov 1994 08:49:37 GMT']
  const attempts = delays.map((): number[] => [])
  queue.work(
    (job) => attempts[job.data]!.push(job.attempts) === 1 && job.postpone(delays[job.data]!),
  )
  await queue.addBulk(delays.map((_, data) => ({ data })))
  await broker.advance(1_000)
  assert.deepEqual(
    attempts,
    delays.map(() => [1, 1]),
  )
})

test('handlers and listeners with the signatures of other tools are refused or reported', async (t) => {
  const { broker: nsqd, open } = await setUp(t)
  const queue = open()
  await using consumer = new Consumer({ nsqd, topic: 't', channel: 'c' })
  const withCallback = any((_job: unknown, done: () => void) => done())
  await assertSays('refuses', () => queue.work(withCallback), /one argument and no callback/)
  await assertSays('refuses', () => queue.work({ a: withCallback }), /one argument and no callback/)
  await assertSays('refuses', () => queue.work(function* () {}), /generator/)
  await assertSays('refuses', () => consumer.run(withCallback), /one argument and no callback/)
  await assertSays(
    'warns',
    () =>
      consumer.on(
        any('message'),
        any(() => {}),
      ),
    /consumer\.run\(handler\)/,
  )
  await assertSays(
    'warns',
    () =>
      queue.on(
        any('drained'),
        any(() => {}),
      ),
    /queue\.counts\(\)/,
  )
  await assertSays(
    'warns',
    () => queue.once('failed', (job, err) => [job, err]),
    /with \(error, job\)/,
  )
  await assertSays(
    'warns',
    () =>
      queue.on(
        'completed',
        any((job: unknown, result: unknown) => [job, result]),
      ),
    /with \(job\)/,
  )
})

test('a member that only other tools have is reported, and a program can still add it', async (t) => {
  const queue = loosely((await setUp(t)).open())
  await assertSays('refuses', () => queue['process']!(), /queue\.process does not exist; call work/)
  assert.equal((await outcomeOf(() => (queue['process'] = () => 7))).text, '')
  assert.equal(queue['process']!(), 7)
})

test('the clients name what to write instead', async (t) => {
  const { broker: nsqd } = await setUp(t)
  await using producer = new Producer({ nsqd })
  await using consumer = new Consumer({ nsqd, topic: 't', channel: 'c' })
  await assertSays('refuses', () => new Producer(any({})), /nsqd is required/)
  await assertSays('refuses', () => new Producer(any('a:4150')), /write new Producer\({ nsqd/)
  await assertSays('refuses', () => new Producer({ nsqd: any(Promise.resolve(nsqd)) }), /await it/)
  await assertSays('refuses', () => new Consumer(any({ prefetch: 5 })), /write maxInFlight/)
  await assertSays(
    'refuses',
    () =>
      new Queue(
        'q',
        any(() => {}),
      ),
    /queue\.work\(handler\)/,
  )
  await assertSays('refuses', () => new Queue('q', any({ timeout: 5 })), /max_run_time/)
  await assertSays('refuses', () => producer.publish('t', any({})), /call publishJson/)
  await assertSays('refuses', () => producer.publishJson('t', Promise.resolve()), /await it/)
  await assertSays('refuses', () => producer.publish('t', 'a', any(5_000)), /{ delayMs: 5000 }/)
  await assertSays('warns', () => producer.publishJson('t', '{"a":1}'), /JSON already/)
  await assertSays('refuses', () => consumer.run(() => {}, any({ concurrency: 5 })), /maxInFlight/)
})

test('a key that the first job lacks is reported', async (t) => {
  const data = { user: 'ann', key: 'a', items: [{ 'a/b': 0 }] }
  const saidBy = async (options: QueueOptions, key?: string) => {
    const queue = (await setUp(t)).open(options)
    return (await outcomeOf(() => queue.addBulk([{ data, key }, { data: {} }]))).text
  }
  assert.equal(await saidBy({ orderBy: 'json:/items/0/a~1b' }), '')
  assert.equal(await saidBy({ orderBy: 'json:/data/user' }, 'ann'), '')
  assert.match(await saidBy({ orderBy: 'json:/data/user' }), /at "json:\/data\/user", so orderBy/)
  assert.match(await saidBy({ fairBy: 'json:/items' }), /at "json:\/items", so fairBy/)
  assert.match(await saidBy({ orderBy: 'key' }), /reads the option key of add/)
})

test('values that are valid, but likely mistakes, are reported', async (t) => {
  const { broker: nsqd, open } = await setUp(t)
  const queue = open({ schedules: { nightly: { every: '1h', data: {} } } })
  await using producer = new Producer({ nsqd })
  const seconds = Math.floor(Date.now() / 1_000) + 3_600.5
  await assertSays('warns', () => queue.add({}, { id: 'user-undefined' }), /jobs may share it/)
  await assertSays('warns', () => queue.add({}, { delay: seconds }), /seconds \* 1000/)
  await assertSays('refuses', () => queue.add({}, { delay: new Date(seconds) }), /seconds \* 1000/)
  await assertSays('refuses', () => queue.add(Buffer.from('{}')), /bytes would arrive as an object/)
  await assertSays('warns', () => queue.add({ data: {}, options: {} }), /whole first argument/)
  await assertSays('warns', () => queue.cancel('nightly'), /does not stop a schedule/)
  await assertSays(
    'refuses',
    () => producer.publishJson('t', 'order.paid', { id: 'a' }),
    /no routing key/,
  )
  await assertSays(
    'refuses',
    () => producer.publish('t', 'key', any(Buffer.from('a'))),
    /no routing key/,
  )
  await assertSays(
    'refuses',
    () => new Queue('q', { connection: any(producer) }),
    /cannot be shared/,
  )
  await assertSays('refuses', () => queue.work(any(Queue)), /not a class/)
  for (const method of ['add', 'find'])
    await assertSays(
      'refuses',
      () => loosely(queue)[method]!.call(undefined, 'a'),
      /without its queue/,
    )
  assert.equal((await outcomeOf(() => open({ fairBy: 'key' }).add({}, { key: 'a' }))).text, '')
})

test("a result names what to read instead of other queues' fields, and stays plain", async (t) => {
  const queue = (await setUp(t)).open()
  const added = await queue.add({}, { id: 'a' })
  const [found, counts] = [await queue.find('a'), await queue.counts()]
  await assertSays('warns', () => loosely(counts)['failed'], /has no failed; read dead/)
  await assertSays('warns', () => loosely(added)['finished'], /queue\.result\(id\)/)
  await assertSays('warns', () => loosely(found!)['failedReason'], /read error/)
  assert.deepEqual(added, { id: 'a', status: 'added' })
  assert.deepEqual(structuredClone(counts), { waiting: 1, delayed: 0, running: 0, dead: 0 })
})

for (const [habit, handler, text] of [
  ['copies its job', (_: Queue, job: object) => ({ ...job }), /none of the job.s fields/],
  [
    'takes the job for its data',
    (_: Queue, job: object) => loosely(job)['to'],
    /no to; .*job\.data/,
  ],
  ['adds its own id', (queue: Queue) => queue.add({ to: 'ann' }, { id: 'a' }), /replace: true/],
] as const) {
  test(`a handler that ${habit} is told what to write`, async (t) => {
    const { broker, open } = await setUp(t)
    const queue = open()
    queue.work((job) => handler(queue, job))
    await assertSays(
      'warns',
      () => queue.add({ to: 'ann' }, { id: 'a' }).then(() => broker.advance(0)),
      text,
    )
  })
}

test('a program that closes right after its start is told that the start does not wait', async (t) => {
  const { broker: nsqd, open } = await setUp(t)
  const consumer = new Consumer({ nsqd, topic: 't', channel: 'c' })
  const queue = open()
  await assertSays('warns', () => (consumer.run(() => {}), consumer.close()), /returns at once/)
  await assertSays('warns', () => (queue.work(() => {}), queue.close()), /returns at once/)
})

test("a listener for 'completed' on a queue that only adds is reported", async (t) => {
  const { open } = await setUp(t)
  const [adding, working] = [open(), open()]
  await Promise.all([adding.ready(), working.ready()])
  working.work(() => {})
  for (const [queue, text] of [
    [working, /^$/],
    [adding, /only for the jobs of its own workers/],
  ] as const) {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const outcome = await outcomeOf(() => {
      const added = queue.on('completed', () => {}).add({})
      t.mock.timers.tick(5_000)
      t.mock.timers.reset()
      return added
    })
    assert.match(outcome.warnings.filter((one) => !one.includes('MockTimers')).join(), text)
  }
})

test('false in place of schedules or settings is refused, and the schedules stay', async (t) => {
  const { admin, open } = await setUp(t)
  await open({ schedules: { nightly: { every: '1h', data: {} } } }).ready()
  for (const schedules of [false, '', 0, null, [{ every: '1h', data: {} }]])
    assert.throws(() => open(any({ schedules })), /schedules must be an object/)
  assert.throws(() => open(any({ settings: 'ttl=1h' })), /settings must be an object/)
  assert.equal((await admin.listSchedules()).schedules.length, 1)
})

test('a key is taken once the stored settings use it, also in a transaction', async (t) => {
  const { admin, open } = await setUp(t)
  const inserts: string[] = []
  const query = async (text: string) => (text.startsWith('INSERT') && inserts.push(text), [])
  const queue = open({ outbox: { db: { query } } })
  const inTransaction = { key: 'a', transaction: { query } }
  await assert.rejects(queue.add({}, inTransaction), /unless its queue has orderBy/)
  await assert.rejects(queue.addBulk([{ data: 1 }, { data: 2, key: 'a' }]), /orderBy/)
  assert.deepEqual([inserts, (await queue.counts()).waiting], [[], 0])

  await admin.setChannelSettings('mail', 'workers', { order_by: 'key' })
  assert.equal((await queue.add({}, { key: 'a' })).status, 'added')
  assert.equal((await queue.add({}, inTransaction)).status, 'outbox')
})

test('a refused call changes nothing, and rejects if the method returns a promise', async (t) => {
  const { broker: nsqd, admin, open } = await setUp(t)
  const queue = open()
  await queue.add({})
  await using producer = new Producer({ nsqd })
  for (const call of [
    loosely(queue)['pause']!(5_000),
    loosely(queue)['close']!(true),
    producer.publish('mail', '1', any({ delay: 5 })),
    producer.publish('mail', '1', any({ key: () => 'a' })),
    producer.publish('mail', '1', any({ headers: new Map([['a', 1]]) })),
    producer.publishDeferred('mail', '1', 5, { delayMs: 6 }),
    producer.publishJson('mail', { error: new Error('no') }),
  ].map((one) => assert.rejects(one as Promise<unknown>, { name: 'ArgumentError' })))
    await call
  assert.equal(await queue.isPaused(), false)
  assert.equal((await admin.countMessages('mail', 'workers')).waiting, 1)
})

test("a handler that looks for a schedule's key in job.name is told where a name comes from", async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open({ schedules: { nightly: { every: '1h', data: {} } } })
  let readsName = false
  queue.work((job) => (readsName ? job.name : JSON.stringify(job)))
  assert.equal((await outcomeOf(() => broker.advance(3_600_000))).text, '')
  readsName = true
  await assertSays('warns', () => broker.advance(3_600_000), /from its option name/)
})

test('an emit that is meant to send something names the call that does', async (t) => {
  const { broker, open } = await setUp(t)
  await using bus = new EventBus({ connection: broker })
  await using producer = new Producer({ nsqd: broker })
  await assertSays('refuses', () => loosely(bus)['emit']!('shop', {}), /call publish\(topic, value/)
  await assertSays('refuses', () => loosely(producer)['emit']!('shop'), /call publish\(topic, body/)
  await assertSays('refuses', () => loosely(open())['emit']!('welcome', {}), /call add\(data/)

  await using derived = new (class extends EventBus {})({ connection: broker })
  const heard: string[] = []
  const { text } = await outcomeOf(() => {
    bus.on('warning', (one) => heard.push(one)).emit('warning', 'from a test')
    loosely(derived)['emit']!('its own')
  })
  assert.deepEqual([text, heard], ['', ['from a test']])
})

for (const [habit, handler, expected] of [
  ['reads a field from the message', (one: Message) => loosely(one)['order'], /no order; .*json/],
  ['reads the type from the message', (one: Message) => loosely(one)['type'], /message\.json/],
  ['copies the message', (one: object) => ({ ...one }), /\.\.\.message\.json/],
  ['reads the data', (one: Message) => [one.data, one.signal, inspect(one)], /^$/],
] as const) {
  test(`an event's handler that ${habit} is warned only of a mistake`, async (t) => {
    const { broker } = await setUp(t)
    await using bus = new EventBus({ connection: broker })
    let runs = 0
    bus.consume('shop', 'mail', (message) => void (handler(message), runs++))
    await bus.ready()
    const { text } = await outcomeOf(async () => {
      await bus.publish('shop', { type: 'paid', order: 7, parsed: true, watcher: 'ann' })
      await broker.advance(0)
    })
    assert.match(text, expected)
    assert.equal(runs, 1)
  })
}

test('a worker that is taken for a subscription names close()', async (t) => {
  const worker = (await setUp(t)).open().work(() => {})
  await assertSays('warns', () => loosely(worker)['unsubscribe'], /call close\(\)/)
})

test("a job that throws BullMQ's UnrecoverableError is not retried", async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open()
  const failures: string[] = []
  queue.on('failed', (error) => failures.push(error.message))
  queue.work(() => Promise.reject(Object.assign(new Error('no'), { name: 'UnrecoverableError' })))
  await queue.add({}, { id: 'a' })
  await broker.advance(3_600_000)
  assert.deepEqual([failures, (await queue.find('a'))?.state], [['no'], 'dead'])
})
