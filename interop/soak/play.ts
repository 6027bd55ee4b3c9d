// Plays one run. main.ts starts this script in a sandbox, with a `Plan` as its argument, and reads
// the failures from its standard output.

import { writeFileSync, writeSync } from 'node:fs'
import { loadavg } from 'node:os'
import { join } from 'node:path'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { crc32 } from 'node:zlib'

import { Random, until } from '@tsq/testing'
import { TestPostgres } from '@tsq/testing/postgres'

import type { Programs } from '../partitions/clients/programs.ts'
import { Balancer } from '../partitions/limping/site/balancer.ts'
import { run } from '../partitions/limping/site/run.ts'
import { type Machine, Site, type SiteOptions } from '../partitions/limping/site/site.ts'
import { seconds } from '../partitions/limping/verdict/judge.ts'
import { longest } from '../partitions/limping/verdict/pauses.ts'
import { CHANNELS, Workload } from '../partitions/limping/workload.ts'
import { Application, CALLERS, type Drivers } from './application/application.ts'
import { HttpClients } from './application/http-clients.ts'
import type { Archive } from './archive.ts'
import { log } from './log.ts'
import { FLOW_MS, RECOVERY, Stage } from './stage.ts'
import { drawSteps, FAULTS } from './steps/draw.ts'
import { grow, prepareCluster, spreadClients, startSingleNode, upgrade } from './steps/growth.ts'
import { OPERATIONS, returnDeadLetters } from './steps/operations.ts'
import { missingAnswers } from './verdict/answers.ts'
import { missingConfirmations } from './verdict/confirmations.ts'
import type { Violation } from './verdict/record.ts'
import { missingReports } from './verdict/reports.ts'

export interface Plan {
  readonly seed: number
  readonly minutes: number
  /** Replaces the steps that the seed would draw, and the time limit. */
  readonly steps: readonly string[] | undefined
  readonly isShort: boolean
  /** The built checkout of the previous release. */
  readonly older: string
  /** This release. Every server, and every `tsq` that talks to one, runs from it. */
  readonly archive: Archive
  readonly programs: Programs
  readonly drivers: Drivers
}

/** Low, so that several runs fit on two cores. Every key also gets a message when a fault begins. */
const KEY_INTERVAL_MS = 40_000
/** Jobs of every kind are under way by then. */
const WARM_UP_MS = 15_000
/** Longer than a checkpoint takes, so that a fault cannot excuse what the step before it repeats. */
const QUIET_MS = 6_000
/** Of each kind, in each step. */
const EXAMPLES = 3

const plan = JSON.parse(process.argv[2]!) as Plan
const { programs, older, archive, drivers, isShort } = plan
const siteOptions: SiteOptions = {
  clusterFolder: join(process.cwd(), 'cluster'),
  usesNames: true,
  natsServer: archive.natsServer,
  nsqd: [archive.nsqd],
  tsq: [archive.tsq],
}
const played: { readonly name: string; readonly startMs: number }[] = []

function randomFor(purpose: string): Random {
  return new Random(crc32(`${plan.seed} ${purpose}`))
}

/** Starts one node of the previous release, and its clients. */
async function setUp(): Promise<Stage> {
  await prepareCluster(siteOptions)
  const site = await Site.create(siteOptions)
  const first = site.machines[0]!
  const nsqd = [process.execPath, join(older, 'packages/tsq/bin/nsqd.js')]
  await startSingleNode(site, { ...siteOptions, nsqd })
  const producers = new Balancer(site, '/ready', log, [first])
  const consumers = new Balancer(site, '/delivering', log, [first])
  await until('every probe passes', () => producers.allPass && consumers.allPass, RECOVERY)

  // PostgreSQL's folder ends with the sandbox, however that ends.
  await run('mount', '-t', 'tmpfs', 'postgres', (process.env['TMPDIR'] = '/dev/shm'))
  const { url } = await TestPostgres.start()
  const [faulty, peer, third] = site.machines as [Machine, Machine, Machine]
  const roles = { faulty, peer, third }
  const workload = await Workload.start({
    roles,
    library: 'go-nsq',
    keyIntervalMs: KEY_INTERVAL_MS,
    discoversLater: true,
    reconnectsQuickly: isShort,
    programs,
    producers,
    consumers,
  })
  const application = await Application.start({
    postgresUrl: url,
    older,
    tsq: archive.tsq,
    firstHost: first.host,
    drivers,
    haproxyConfig: join(siteOptions.clusterFolder, 'haproxy.cfg'),
    isShort,
    randomFor,
  })
  const httpClients = new HttpClients(site, randomFor)
  httpClients.start(first)
  return new Stage({ site, producers, consumers, workload, application, httpClients })
}

async function drain(stage: Stage): Promise<void> {
  const { application, workload } = stage
  application.stopCalling()
  const drained = stage.httpClients.drain()
  await sleep(QUIET_MS)
  await returnDeadLetters(stage)
  await Promise.all([workload.drain(FLOW_MS), drained])
  // What is not done by then is reported as lost.
  const endMs = performance.now() + FLOW_MS
  while (stage.violations().some(({ kind }) => kind === 'loss') && performance.now() < endMs)
    await sleep(1_000)
  log('finding every job')
  for (const job of application.known) await application.calls.ask(application.node, 'find', job)
}

/** @throws if the cluster does not recover. */
async function playStep(stage: Stage, name: string, step: () => Promise<unknown>): Promise<void> {
  const startMs = performance.now()
  played.push({ name: `step ${played.length}, ${name}`, startMs })
  log(`==== ${played.at(-1)!.name}`)
  const lag = monitorEventLoopDelay({ resolution: 100 })
  lag.enable()
  try {
    await step()
    await stage.untilNoAlarm()
    await sleep(QUIET_MS)
  } finally {
    lag.disable()
    for (const service of stage.site.machines.flatMap(({ nats, nsqd }) => [nats, nsqd])) {
      if (service.exits > 0)
        stage.note('operation', `${service.name} has exited ${service.exits} times`)
      service.exits = 0
    }
    const pauses = stage.pauses().map(([group, all]) => {
      const worst = longest(all.filter(({ endMs }) => endMs > startMs))
      return `${group} ${seconds(worst?.netMs ?? 0)}`
    })
    log(
      `longest pauses: ${pauses.join(', ')}; load ${loadavg()[0]!.toFixed(1)}, lag ${Math.round(lag.max / 1e6)} ms`,
    )
    const found = stage.violations().filter(({ kind, atMs }) => kind !== 'loss' && atMs >= startMs)
    for (const text of describe(found)) log(`FAILURE ${text}`)
  }
}

/** The first few of each kind in each step. */
function describe(violations: readonly Violation[]): string[] {
  const counts = new Map<string, number>()
  return violations.flatMap(({ kind, atMs, text }) => {
    const group = `${played.findLast(({ startMs }) => startMs <= atMs)?.name ?? 'setup'}: ${kind}`
    const count = (counts.get(group) ?? 0) + 1
    counts.set(group, count)
    if (count > EXAMPLES) return count === EXAMPLES + 1 ? [`${group}: and more`] : []
    return [`${group}: ${text} (${clockOf(atMs)})`]
  })
}

function clockOf(atMs: number): string {
  return new Date(performance.timeOrigin + atMs).toISOString()
}

const withClocks = (name: string, value: unknown): unknown =>
  name.endsWith('Ms') && name !== 'delayMs' && Number.isFinite(value)
    ? clockOf(value as number)
    : value

const write = (file: string, all: readonly object[]): void =>
  writeFileSync(file, all.map((one) => `${JSON.stringify(one, withClocks)}\n`).join(''))

function writeRecords({ workload, application, filtered, httpClients }: Stage): void {
  for (const { name, deliveries } of filtered) write(`${name}.jsonl`, deliveries)
  write('http-messages.jsonl', httpClients.messages)
  write('jobs.jsonl', application.jobs)
  write('reports.jsonl', application.reports.all)
  write('answers.jsonl', application.calls.answers)
  write(
    'messages.jsonl',
    workload.history.map(({ timeMs, ...event }) => ({
      atMs: timeMs - performance.timeOrigin,
      ...event,
    })),
  )
}

async function play(): Promise<string[]> {
  const stage = await setUp()
  process.once('exit', () => writeRecords(stage))
  try {
    await sleep(WARM_UP_MS)
    await stage.untilRecovered()
    await playStep(stage, 'upgrade', () => upgrade(stage, siteOptions, archive))
    await playStep(stage, 'growth', () => grow(stage, siteOptions))
    if (!isShort) await playStep(stage, 'spreading the clients', () => spreadClients(stage))
    const endMs = performance.now() + plan.minutes * 60_000
    const hasTime = (): boolean => performance.now() < endMs
    for (const name of plan.steps ?? drawSteps(randomFor('steps'), hasTime)) {
      const random = randomFor(`step ${played.length}`)
      await playStep(stage, name, async () => {
        if (name in FAULTS) return FAULTS[name]!(stage, random)
        await OPERATIONS[name]!(stage, random).catch((error: Error) =>
          stage.note('operation', error.message),
        )
        await stage.untilRecovered()
      })
      writeRecords(stage)
    }
    await playStep(stage, 'the end', () => drain(stage))
  } catch (error) {
    stage.note('operation', `the run cannot go on: ${(error as Error).stack}`)
    await stage.status().catch(() => {})
    // Without a drain, what is still waiting is not known to be lost.
    return describe(stage.violations().filter(({ kind }) => kind !== 'loss'))
  }
  const { jobs, calls, node } = stage.application
  if (plan.steps === undefined)
    for (const answer of missingAnswers(calls.answers, [node.name, ...CALLERS]))
      stage.note('answer', `the run has never had "${answer}"`)
  for (const kind of missingReports(stage.application.reports.all))
    stage.note('answer', `the run has never had a report of the kind "${kind}"`)
  for (const missing of missingConfirmations(stage.httpRecord))
    stage.note('answer', `the new release has never confirmed ${missing}`)
  const sent = stage.httpClients.messages
  const finishes = sent
    .flatMap(({ deliveries }) => deliveries)
    .filter(({ finish }) => finish !== undefined)
  const cancelled = sent.filter(({ cancellation }) => cancellation !== undefined)
  log(
    `the nodes have confirmed ${finishes.length} finishes and ${cancelled.length} cancellations of ${sent.length} messages over HTTP`,
  )
  const runs = jobs.reduce((sum, job) => sum + job.runs.length, 0)
  const messages = stage.workload.keys.reduce((sum, key) => sum + key.messages.length, 0)
  const filtered = stage.filtered.map(({ name, deliveries }) => `${deliveries.length} on ${name}`)
  log(
    `${jobs.length} jobs in ${runs} runs, ${calls.answers.length} answers, ${stage.application.reports.all.length} reports, and ${messages} messages on ${CHANNELS.length} channels, with ${filtered.join(' and ')}`,
  )
  return describe(stage.violations())
}

// Standard input ends when the test does, however that happens.
process.stdin.on('end', () => process.exit(1)).resume()
writeSync(1, JSON.stringify({ failures: await play() }))
process.exit(0)
