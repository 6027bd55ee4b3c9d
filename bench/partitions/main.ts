// Throughput and failover time of partitioned topics: node bench/dist/partitions/main.js --help

import { availableParallelism, loadavg } from 'node:os'
import { parseArgs } from 'node:util'

import { median } from '../metrics.ts'
import { Cluster } from './cluster.ts'
import { Failover, type Fault, FAULTS, type Outage } from './failover.ts'
import { measureThroughput, PRODUCERS, type TargetName } from './throughput.ts'

const HELP = `Usage: node bench/dist/partitions/main.js <nats-server> [options]

Runs three nsqd and three NATS servers on loopback, and prints Markdown tables.

  --only=throughput|failover
  --repeats=3             runs of each measurement
  --seconds=5             length of a throughput run
  --megabytes=100         size of the shard for failover
  --large-megabytes=1000  size for one more run with a killed nsqd and one with SIGTERM; 0 for none
`
const TARGET_TITLES: Readonly<Record<TargetName, string>> = {
  partitioned: 'Three partitions, ordered and deduplicated',
  unpartitioned: 'Unpartitioned, replicated',
  jetstream: 'JetStream with `Nats-Msg-Id`',
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    only: { type: 'string' },
    repeats: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '5' },
    megabytes: { type: 'string', default: '100' },
    'large-megabytes': { type: 'string', default: '1000' },
    help: { type: 'boolean', short: 'h', default: false },
  },
})
const [natsServer = ''] = positionals
const repeats = Number(values.repeats)
const seconds = Number(values.seconds)
const megabytes = Number(values.megabytes)
const largeMegabytes = Number(values['large-megabytes'])

function log(text: string): void {
  process.stderr.write(`${text} (load average ${loadavg()[0]!.toFixed(1)})\n`)
}

function printRow(...cells: readonly string[]): void {
  process.stdout.write(`| ${cells.join(' | ')} |\n`)
}

function printHeadings(...headings: readonly string[]): void {
  process.stdout.write('\n')
  printRow(...headings)
  printRow(...headings.map(() => '---'))
}

/** The median, followed by the range if there are several values. */
function summarize(all: readonly number[], digits: number): string {
  const options = { minimumFractionDigits: digits, maximumFractionDigits: digits }
  const [middle, least, most] = [median(all)!, Math.min(...all), Math.max(...all)].map((value) =>
    value.toLocaleString('en-US', options),
  )
  return all.length > 1 ? `${middle} (${least}–${most})` : middle!
}

async function reportThroughput(): Promise<void> {
  await using cluster = await Cluster.start(natsServer)
  const rates = await measureThroughput(cluster, { repeats, seconds }, log)
  printHeadings(`${PRODUCERS} producers`, 'msg/s', 'Partitioned ÷ this')
  for (const name of Object.keys(TARGET_TITLES) as TargetName[]) {
    const ratios = rates[name].map((rate, repeat) => rates.partitioned[repeat]! / rate)
    const ratio = name === 'partitioned' ? '' : summarize(ratios, 2)
    printRow(TARGET_TITLES[name], summarize(rates[name], 0), ratio)
  }
}

async function reportFailover(): Promise<void> {
  await using cluster = await Cluster.start(natsServer)
  const failover = await Failover.create(cluster)
  const report = async (fault: Fault, size: number, runs: number): Promise<void> => {
    await failover.fill(size)
    const outages: Outage[] = []
    for (let run = 0; run < runs; run++) {
      outages.push(await failover.measure(fault))
      log(`${fault}, ${size} MB: ${JSON.stringify(outages.at(-1))}`)
    }
    const pauses = outages.map((outage) => outage.seconds)
    const failed = outages.reduce((sum, { failedPublishes }) => sum + failedPublishes, 0)
    printRow(fault, size.toLocaleString('en-US'), summarize(pauses, 1), String(failed))
  }
  printHeadings('Fault', 'Shard, MB', 'Publishes pause for, s', 'Failed publishes on other nodes')
  for (const fault of FAULTS) await report(fault, megabytes, repeats)
  if (largeMegabytes === 0) return
  for (const fault of ['killed nsqd', 'SIGTERM'] as const) await report(fault, largeMegabytes, 1)
}

const isValid =
  natsServer !== '' &&
  [undefined, 'throughput', 'failover'].includes(values.only) &&
  [repeats, seconds, megabytes].every((value) => value > 0) &&
  (largeMegabytes === 0 || largeMegabytes > megabytes)

// Otherwise the NATS servers would outlive this process.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

if (values.help) {
  process.stdout.write(HELP)
} else if (isValid) {
  log(`Node ${process.version}, ${availableParallelism()} cores`)
  if (values.only !== 'failover') await reportThroughput()
  if (values.only !== 'throughput') await reportFailover()
} else {
  process.stderr.write(HELP)
  process.exitCode = 2
}
