// Plays one row on a new cluster. sandbox.ts starts this script in the row's folder, with a `RowPlan`
// as its argument, and reads a `RowResult` from its standard output.

import { appendFileSync, writeFileSync, writeSync } from 'node:fs'
import { loadavg } from 'node:os'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'

import { Random, until } from '@tsq/testing'

import { startCluster } from './placement.ts'
import type { RowPlan } from './sandbox.ts'
import { ALL_ROWS } from './selection.ts'
import { Balancer } from './site/balancer.ts'
import { Site } from './site/site.ts'
import { judge, LIMIT_MS, type RowResult } from './verdict/judge.ts'
import { watchGrowth } from './verdict/resources.ts'
import { CHANNELS, PADDING, Workload } from './workload.ts'

/** The limit, the reconnect delays of a producer and a consumer, and a margin. */
const FLOW_MS = LIMIT_MS + 15_000 + 60_000 + 10_000
/** Advice must be harmless while the cluster is still reacting, too. */
const EARLY_STATUS_MS = 10_000
const RECOVERY = { timeoutMs: 120_000, everyMs: 1_000 }

function log(text: string): void {
  appendFileSync('timeline.log', `${new Date().toISOString()} ${text}\n`)
}

async function play(plan: RowPlan): Promise<RowResult> {
  const row = ALL_ROWS.find(({ name }) => name === plan.row)!
  const site = await Site.create(plan.site)
  const { machines } = site
  log(`starting ${row.name} with ${JSON.stringify(plan.placement)}`)
  const cluster = await startCluster(site, plan.placement, CHANNELS, new Random(plan.seed))
  const { roles, jetStream } = cluster
  log(`machine ${roles.faulty.number} is the faulty one, and ${roles.peer.number} its peer`)
  log(`the NATS leaders are ${[...(await jetStream.leaders())].join(' ')}`)

  const producers = new Balancer(site, '/ready', log)
  const consumers = new Balancer(site, plan.consumerProbe, log)
  const probesPass = (): boolean => producers.allPass && consumers.allPass
  await until('every probe passes', probesPass, RECOVERY)
  const { programs, placement } = plan
  const { library } = placement
  const workload = await Workload.start({ roles, library, programs, producers, consumers })
  process.once('exit', () => {
    const lines = workload.history.map((event) => `${JSON.stringify(event)}\n`)
    writeFileSync('history.jsonl', lines.join(''))
  })
  if (!(await workload.flows(FLOW_MS))) throw new Error('messages do not flow before the fault')
  const controls = cluster.controls.map((stream) => jetStream.keepPublishing(stream, PADDING))
  const status = async (name: string): Promise<string> => {
    const output = await site.status()
    writeFileSync(`status-${name}.json`, output)
    log(`status-${name}.json is written`)
    return output
  }

  const lag = monitorEventLoopDelay({ resolution: 100 })
  lag.enable()
  const growth = watchGrowth(roles.third.nsqd)
  const relapsesMs: number[] = []
  const onRelapse = (): void => {
    log('THE FAULT BEGINS AGAIN')
    relapsesMs.push(performance.now())
    workload.publishAll()
  }
  const repair = await workload.withMessagesInFlight(() => row.inject(roles, site, onRelapse))
  const faultMs = performance.now()
  log('THE FAULT BEGINS')
  const earlyStatus = sleep(EARLY_STATUS_MS).then(() => status('early'))
  await sleep(row.lastsMs ?? LIMIT_MS)
  const lateStatus = status('late')
  const flowsDuringFault = await workload.flows(FLOW_MS - LIMIT_MS)
  const statuses = { early: await earlyStatus, late: await lateStatus }
  const load = loadavg()[0]!
  const grown = growth()

  const repairMs = performance.now()
  log(`THE REPAIR BEGINS; every key ${flowsDuringFault ? 'flows' : 'does not flow'}`)
  await repair()
  const isWhole = async (): Promise<boolean> => {
    if (!probesPass()) return false
    const pages = await Promise.all(machines.map((machine) => site.monitor(machine, '/healthz')))
    return !pages.includes(undefined)
  }
  const hasRecovered = await until('recovery', isWhole, RECOVERY).then(
    () => true,
    () => false,
  )
  log(`the cluster has ${hasRecovered ? '' : 'not '}recovered`)
  if (!hasRecovered) await status('repaired')
  await workload.flows(FLOW_MS)
  await workload.drain(FLOW_MS)

  const times = { faultMs, relapsesMs, repairMs, nowMs: performance.now() }
  const result = judge({ row, roles, workload, controls, statuses, grown, hasRecovered, ...times })
  return { ...result, conditions: `load ${load.toFixed(1)}, lag ${Math.round(lag.max / 1e6)} ms` }
}

// Standard input ends when the test does, however that happens.
process.stdin.on('end', () => process.exit(1)).resume()
writeSync(1, JSON.stringify(await play(JSON.parse(process.argv[2]!) as RowPlan)))
process.exit(0)
