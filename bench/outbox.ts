// How fast `tsq outbox relay` drains a backlog: node bench/dist/outbox.js [--rows=300000] [--repeats=3]
// PostgreSQL runs with fsync, and the topic deduplicates.

import { execFileSync } from 'node:child_process'
import { parseArgs } from 'node:util'

import { cpuMicrosBetween, DaemonProcess, NsqdProcess, readCpu, until } from '@tsq/testing'
import { TestPostgres } from '@tsq/testing/postgres'
import { Client } from 'pg'

import { nsqdCommand } from './bundle.ts'
import { bundled } from './bundle.ts'

const TSQ = bundled('tsq')
const BODY_BYTES = 200
/** A single key takes a round trip per row, so it gets a tenth of the rows. */
const CASES = [
  { name: 'no keys', key: 'NULL', share: 1 },
  { name: '100 keys', key: 'n % 100', share: 1 },
  { name: '1 key', key: '0', share: 0.1 },
]

const { values } = parseArgs({
  options: {
    rows: { type: 'string', default: '300000' },
    repeats: { type: 'string', default: '3' },
    'ack-after': { type: 'string', default: 'write' },
  },
})

await using postgres = await TestPostgres.start(['fsync=on'])
const url = `--postgres-url=${postgres.url}`
execFileSync(process.execPath, [TSQ, 'outbox', 'create', url])
await using nsqd = await NsqdProcess.start({
  command: nsqdCommand(),
  flags: [`--ack-after=${values['ack-after']}`],
  killsOnDispose: true,
})
const addresses = [
  `--nsqd-tcp-address=${nsqd.tcpAddress}`,
  `--nsqd-http-address=${nsqd.httpAddress}`,
]
const flags = [url, ...addresses, '--http-address=127.0.0.1:0', '--poll-interval=10ms']
await using relay = new DaemonProcess(
  [process.execPath, TSQ, 'outbox', 'relay', ...flags],
  ['HTTP'],
)
await relay.listening()
const client = new Client({ connectionString: postgres.url })
await client.connect()

for (const { name, key, share } of CASES) {
  const runs = []
  for (let i = 0; i < Number(values.repeats); i++)
    runs.push(await drain(key, Math.ceil(Number(values.rows) * share)))
  const { perSecond, micros } = runs.toSorted((a, b) => a.perSecond - b.perSecond)[
    runs.length >> 1
  ]!
  process.stdout.write(
    `${name}: ${Math.round(perSecond)} rows/s, ${micros.toFixed(1)} µs of relay CPU per row\n`,
  )
}
await client.end()

/** Times the span from the commit of `rows` rows until the last is deleted. */
async function drain(key: string, rows: number): Promise<{ perSecond: number; micros: number }> {
  const topic = nsqd.uniqueTopicName()
  await nsqd.createTopic(topic, 'unread')
  await nsqd.configureTopic(topic, { dedupe_by: 'id', order_by: 'off' })
  await client.query(
    `INSERT INTO tsq_outbox (topic, key, body) SELECT $1, ${key}, repeat('x', ${BODY_BYTES}) FROM generate_series(1, ${rows}) AS n`,
    [topic],
  )
  const [start, cpu] = [performance.now(), readCpu(relay.pid)]
  const isEmpty = async (): Promise<boolean> =>
    (await client.query('SELECT FROM tsq_outbox ORDER BY seq DESC LIMIT 1')).rowCount === 0
  await until('the outbox is empty', isEmpty, { timeoutMs: 600_000, everyMs: 20 })
  const perSecond = (rows * 1_000) / (performance.now() - start)
  const micros = (cpuMicrosBetween(cpu, readCpu(relay.pid)) ?? NaN) / rows
  const stored = (await nsqd.channel(topic, 'unread'))?.depth
  if (stored !== rows) throw new Error(`${stored} of ${rows} rows are stored`)
  await nsqd.postOk(`/topic/delete?topic=${topic}`)
  return { perSecond, micros }
}
