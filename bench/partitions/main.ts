// Throughput and failover time of replicated topics: node bench/dist/partitions/main.js --help

import { availableParallelism, loadavg } from 'node:os'
import { parseArgs } from 'node:util'

import { ReplicatedCluster } from '@tsq/testing/cluster'

import { nsqdCommand } from '../bundle.ts'
import { median } from '../metrics.ts'
import { Failover, type Fault, FAULTS, type Outage } from './failover.ts'
import {
  LOADS,
  measureThroughput,
  prepareThroughput,
  type Run,
  type TargetName,
  TARGETS,
} from './throughput.ts'

const DEFAULT_TARGETS = 'replicated,jetstream'
const HELP = `Usage: node bench/dist/partitions/main.js <nats-server> [options]

Runs three nsqd and three NATS servers on loopback, and prints Markdown tables. Costs are per message.

  --only=throughput|failover
  --repeats=3             runs of each measurement
  --seconds=5             length of a throughput run
  --warm-up=2             seconds of unmeasured load on each target
  --loads=${Object.keys(LOADS).join(',')}
  --targets=${DEFAULT_TARGETS}, and partitioned for three partitions
  --flag=--name=value     for every nsqd; may be repeated
  --megabytes=100         size of the shard for failover
  --large-megabytes=1000  size for one more run of each fault; 0 for none
  --faults=${FAULTS.join(',')}
`
const TARGET_TITLES: Readonly<Record<TargetName, string>> = {
  replicated: 'Replicated, ordered and deduplicated',
  partitioned: 'The same with three partitions',
  jetstream: 'JetStream with `Nats-Msg-Id`',
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    only: { type: 'string' },
    repeats: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '5' },
    'warm-up': { type: 'string', default: '2' },
    loads: { type: 'string', default: Object.keys(LOADS).join(',') },
    targets: { type: 'string', default: DEFAULT_TARGETS },
    flag: { type: 'string', multiple: true, default: [] },
    megabytes: { type: 'string', default: '100' },
    'large-megabytes': { type: 'string', default: '1000' },
    faults: { type: 'string', default: FAULTS.join(',') },
    help: { type: 'boolean', short: 'h', default: false },
  },
})
const [natsServer = ''] = positionals
const repeats = Number(values.repeats)
const seconds = Number(values.seconds)
const warmUpSeconds = Number(values['warm-up'])
const loads = values.loads.split(',')
const targets = values.targets.split(',') as TargetName[]
const faults = values.faults.split(',') as Fault[]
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

function startCluster(): Promise<ReplicatedCluster> {
  return ReplicatedCluster.start({
    natsServer,
    command: nsqdCommand(),
    flags: values.flag,
    hasLookupd: false,
  })
}

async function reportThroughput(): Promise<void> {
  await using cluster = await startCluster()
  await prepareThroughput(cluster, targets)
  for (const load of loads.map((name) => LOADS[name]!)) {
    const options = { repeats, seconds, warmUpSeconds, targets }
    const runs = await measureThroughput(cluster, load, options, log)
    const costs = ['NATS operations', 'NATS, bytes', 'nsqd, µs', 'NATS, µs', 'Producers, µs']
    printHeadings(load.title, 'msg/s', 'Replicated ÷ this', ...costs)
    for (const [name, own] of runs) {
      const rates = own.map(({ perSecond }) => perSecond)
      const ratios = runs.get('replicated')?.map(({ perSecond }, i) => perSecond / rates[i]!)
      const cost = (key: keyof Run, digits = 0): string =>
        median(own.map((run) => run[key]))!.toFixed(digits)
      printRow(
        TARGET_TITLES[name],
        summarize(rates, 0),
        name === 'replicated' || ratios === undefined ? '' : summarize(ratios, 2),
        cost('natsOperations', 3),
        cost('natsBytes'),
        cost('nsqdCpu'),
        cost('natsCpu'),
        cost('producerCpu'),
      )
    }
  }
}

async function reportFailover(): Promise<void> {
  await using cluster = await startCluster()
  const failover = await Failover.create(cluster, values.flag.includes('--replicate-standby'))
  const report = async (fault: Fault, size: number, runs: number): Promise<void> => {
    await failover.fill(size)
    const outages: Outage[] = []
    for (let run = 0; run < runs; run++) {
      outages.push(await failover.measure(fault))
      log(`${fault}, ${size} MB: ${JSON.stringify(outages.at(-1))}`)
    }
    const pauses = outages.map((outage) => outage.seconds)
    const poolPauses = outages.flatMap(({ poolSeconds }) => poolSeconds ?? [])
    const natsPauses = outages.map(({ natsSeconds }) => natsSeconds)
    const failed = outages.reduce((sum, { failedPublishes }) => sum + failedPublishes, 0)
    printRow(
      fault,
      size.toLocaleString('en-US'),
      summarize(pauses, 1),
      poolPauses.length === 0 ? '' : summarize(poolPauses, 1),
      summarize(natsPauses, 1),
      String(failed),
    )
  }
  printHeadings(
    'Fault',
    'Shard, MB',
    'Publishes pause for, s',
    'The pool pauses for, s',
    'JetStream pauses for, s',
    'Failed publishes on other nodes',
  )
  for (const fault of faults) await report(fault, megabytes, repeats)
  if (largeMegabytes === 0) return
  for (const fault of faults) await report(fault, largeMegabytes, 1)
}

const isValid =
  natsServer !== '' &&
  [undefined, 'throughput', 'failover'].includes(values.only) &&
  [repeats, seconds, megabytes].every((value) => value > 0) &&
  warmUpSeconds >= 0 &&
  loads.every((name) => Object.hasOwn(LOADS, name)) &&
  targets.every((name) => TARGETS.includes(name)) &&
  faults.every((name) => FAULTS.includes(name)) &&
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
