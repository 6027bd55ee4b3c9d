// Compares nsqd with other brokers, each through its own client and at the same durability: node
// bench/dist/brokers/main.js --help

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { parseArgs } from 'node:util'

import { median } from '../metrics.ts'
import type { Broker, Level } from './broker.ts'
import { jetStream } from './jetstream.ts'
import { nsqd, OURS } from './nsqd.ts'
import { rabbitmq } from './rabbitmq.ts'
import { redisStreams } from './redis.ts'
import { measure, type Reading } from './workloads.ts'

const HELP = `Usage: node bench/dist/brokers/main.js [--nsqd <file>] [--nats <file>] [--redis <file>] [--rabbitmq <file>]
    [--repeats 3] [--seconds 5]

Measures our nsqd, and those of these that are named: nsqd 1.3.0, nats-server, redis-server, and rabbitmq-server (not
the wrapper in the PATH, but /usr/lib/rabbitmq/bin/rabbitmq-server). They run in turn, one server each, and are asked
to keep what they acknowledged after a killed process, and then after a power cut. The table goes to stdout, in Markdown.
`
const LEVELS: readonly Level[] = ['a killed process', 'a power cut']
const ACK_AFTER = { 'a killed process': 'write', 'a power cut': 'fsync' } as const

const { values: given } = parseArgs({
  options: {
    nsqd: { type: 'string' },
    nats: { type: 'string' },
    redis: { type: 'string' },
    rabbitmq: { type: 'string' },
    repeats: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '5' },
    help: { type: 'boolean', short: 'h', default: false },
  },
})

const brokers: readonly Broker[] = [
  nsqd('tsq', OURS, (level) => [`--ack-after=${ACK_AFTER[level]}`]),
  ...(given.nsqd === undefined
    ? []
    : // With nothing in memory it keeps what is acknowledged, unless the power fails.
      [
        nsqd('NSQ', given.nsqd, (level) =>
          level === 'a killed process' ? ['--mem-queue-size=0'] : undefined,
        ),
      ]),
  ...(given.nats === undefined ? [] : [jetStream(given.nats)]),
  ...(given.redis === undefined ? [] : [redisStreams(given.redis)]),
  ...(given.rabbitmq === undefined ? [] : [rabbitmq(given.rabbitmq)]),
]

async function measureOnce(broker: Broker, flags: readonly string[]): Promise<Reading> {
  const folder = await mkdtemp(path.join(tmpdir(), 'tsq-brokers-'))
  try {
    await using queue = await broker.start(folder, flags)
    return await measure(queue, Number(given.seconds))
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

async function compare(level: Level): Promise<string> {
  const asked = brokers.flatMap((broker) => {
    const flags = broker.flags(level)
    return flags === undefined ? [] : [{ broker, flags, readings: [] as Reading[] }]
  })
  for (let repeat = 1; repeat <= Number(given.repeats); repeat++) {
    for (const { broker, flags, readings } of asked) {
      const reading = await measureOnce(broker, flags)
      readings.push(reading)
      process.stderr.write(`${level}, ${broker.name} ${repeat}: ${JSON.stringify(reading)}\n`)
    }
  }
  const rows = asked.map(({ broker, readings }) => {
    const of = (name: keyof Reading): number => median(readings.map((one) => one[name]))!
    const rates = (['one', 'many', 'consumed'] as const).map((name) =>
      Math.round(of(name)).toLocaleString('en-US'),
    )
    return [broker.name, ...rates, of('p50Ms').toFixed(2), of('p99Ms').toFixed(2)]
  })
  const heads = [
    `outlives ${level}`,
    'one by one',
    '1,000 unanswered',
    'consumed',
    'p50 ms',
    'p99 ms',
  ]
  const table = [heads, heads.map((_, at) => (at === 0 ? '---' : '---:')), ...rows]
  return table.map((cells) => `| ${cells.join(' | ')} |`).join('\n')
}

if (given.help) process.stdout.write(HELP)
else for (const level of LEVELS) process.stdout.write(`${await compare(level)}\n\n`)
