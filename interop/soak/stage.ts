// The cluster with all of its clients, and what has gone wrong so far.

import { mkdirSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

import { until } from '@tsq/testing'

import type { Balancer } from '../partitions/limping/site/balancer.ts'
import { run } from '../partitions/limping/site/run.ts'
import { type Machine, PORTS, type Site } from '../partitions/limping/site/site.ts'
import { findingsIn } from '../partitions/limping/verdict/advice.ts'
import { LIMIT_MS } from '../partitions/limping/verdict/judge.ts'
import { flowPauses, type Pause } from '../partitions/limping/verdict/pauses.ts'
import { CHANNELS, type Workload } from '../partitions/limping/workload.ts'
import type { Application } from './application/application.ts'
import type { HttpClients } from './application/http-clients.ts'
import { log, logTo } from './log.ts'
import { judgeAnswers } from './verdict/answers.ts'
import { judgeConfirmations } from './verdict/confirmations.ts'
import { type FilteredChannel, judgeFiltered, owedKeys } from './verdict/filters.ts'
import { apartFrom, jobPauses, judgeJobs, lostJobs, stalls } from './verdict/jobs.ts'
import { judgeLocalTopic, localPauses } from './verdict/local.ts'
import { judgeMessages } from './verdict/messages.ts'
import type {
  AnswerRecord,
  Fault,
  HttpRecord,
  JobRecord,
  MachineInterval,
  Outage,
  Violation,
} from './verdict/record.ts'
import { judgeReports } from './verdict/reports.ts'
import {
  falseAlarms,
  missedPauses,
  missedRefusals,
  type StatusRun,
  statusRunOf,
} from './verdict/status.ts'

export const RECOVERY = { timeoutMs: 120_000, everyMs: 1_000 }
/** The limit, the reconnect delays of a producer and a consumer, and a margin. */
export const FLOW_MS = LIMIT_MS + 15_000 + 60_000 + 10_000
/** Jobs flow again once none has waited for longer. */
const FLOWING_MS = 5_000
const STATUS_INTERVAL_MS = 10_000

const isMail = ({ subject }: Pause): boolean => subject.includes('@mail')

function since(fromMs: number, pause: Pause): Pause {
  return { ...pause, netMs: Math.min(pause.netMs, Math.max(0, pause.endMs - fromMs)) }
}

export interface StageParts {
  readonly site: Site
  readonly producers: Balancer
  readonly consumers: Balancer
  readonly workload: Workload
  readonly application: Application
  readonly httpClients: HttpClients
}

export class Stage {
  readonly site: Site
  readonly workload: Workload
  readonly application: Application
  readonly httpClients: HttpClients
  readonly faults: Fault[] = []
  readonly outages: Outage[] = []
  readonly filtered: FilteredChannel[] = []
  readonly balancers: readonly Balancer[]
  /** False while the first machine is the only one. */
  isCluster = false
  /** Until then the consumer that uses discovery is not running, since a single node offers none. */
  discoveryFromMs = Infinity
  /** Until then the first machine runs the previous release. */
  upgradedMs = Infinity
  readonly #disruptions: { readonly machine: number; readonly startMs: number; endMs: number }[] =
    []
  readonly #syncFailures: MachineInterval[] = []
  /** Those that the records cannot show. */
  readonly #noted: Violation[] = []
  readonly #statuses: StatusRun[] = []

  constructor({ site, producers, consumers, workload, application, httpClients }: StageParts) {
    this.site = site
    this.workload = workload
    this.application = application
    this.httpClients = httpClients
    this.balancers = [producers, consumers]
    mkdirSync('status')
  }

  note(kind: Violation['kind'], text: string): void {
    this.#noted.push({ kind, atMs: performance.now(), text })
  }

  /** Records that the machine's nsqd or its disk is about to stop or fail. That lasts until {@link untilRecovered}. */
  disrupt({ number }: Machine): void {
    this.#disruptions.push({ machine: number, startMs: performance.now(), endMs: Infinity })
  }

  /** Records `cause` as a disruption that also costs the machine's nsqd what it has not synced. */
  async loseUnsynced<T>(machine: Machine, cause: () => Promise<T>): Promise<T> {
    this.disrupt(machine)
    const startMs = performance.now()
    const result = await cause()
    this.#syncFailures.push({ machine: machine.number, startMs, endMs: performance.now() })
    return result
  }

  /** Runs a command as the administrator. @throws unless it exits with 0. */
  async tsq(...args: readonly string[]): Promise<string> {
    log(`tsq ${args.join(' ')}`)
    const login = 'TSQ_CLI_CONNECTION_FILE=admin/connection.toml'
    const output = await run('env', login, ...this.site.tsq, ...args, ...this.#addressFlags)
    logTo('commands', `tsq ${args.join(' ')}\n${output}`)
    return output
  }

  async status(): Promise<string> {
    const startMs = performance.now()
    const output = await this.site.status(...this.#addressFlags)
    this.#statuses.push(statusRunOf(output, { startMs, endMs: performance.now() }))
    const file = `status/${this.#statuses.length}.json`
    writeFileSync(file, output)
    const codes = findingsIn(output).map(({ level, code }) => `${level} ${code}`)
    log(`${file}: ${[...new Set(codes)].join(', ') || 'no finding'}`)
    return output
  }

  untilReady(machine: Machine): Promise<void> {
    const isReady = async (): Promise<boolean> =>
      (await this.site.probe(machine, '/ready', 2_000)) === 200
    return until(`${machine.nsqd.name} is ready`, isReady, RECOVERY)
  }

  /** One command may take only a minute here, and a machine that keeps failing needs longer. */
  untilOkToStop(): Promise<void> {
    const isOk = (): Promise<boolean> =>
      this.tsq('ok-to-stop', '--wait=40s').then(
        () => true,
        ({ stdout }: { stdout: string }) => {
          logTo('commands', stdout)
          return false
        },
      )
    return until('a machine may be stopped', isOk, RECOVERY)
  }

  untilNatsIsHealthy(machine: Machine): Promise<void> {
    const isHealthy = async (): Promise<boolean> =>
      (await this.site.monitor(machine, '/healthz')) !== undefined
    return until(`${machine.nats.name} is healthy`, isHealthy, RECOVERY)
  }

  /** Waits until all servers work and everything flows. @throws if the run cannot go on. */
  async untilRecovered(): Promise<void> {
    if (this.isCluster)
      for (const machine of this.site.machines) await this.untilNatsIsHealthy(machine)
    await until(
      'every probe passes',
      () => this.balancers.every(({ allPass }) => allPass),
      RECOVERY,
    )
    const sinceMs = performance.now()
    await until('the HTTP clients work again', () => this.httpClients.flowSince(sinceMs), RECOVERY)
    for (const one of this.#disruptions) one.endMs = Math.min(one.endMs, performance.now())
    if (!(await this.workload.flows(FLOW_MS))) throw new Error('messages do not flow again')
    await this.#untilFilteredFlow()
    const jobsFlow = (): boolean => {
      this.application.assertRunning()
      const nowMs = performance.now()
      return jobPauses(this.#record, nowMs).every(
        ({ endMs, netMs }) => endMs < nowMs || netMs < FLOWING_MS,
      )
    }
    await until('jobs flow again', jobsFlow, RECOVERY)
  }

  /** Waits until the filtered channels have got what was sent so far. */
  #untilFilteredFlow(): Promise<void> {
    const nowMs = performance.now()
    const haveAll = (): boolean =>
      this.filtered
        .flatMap((channel) => owedKeys(channel, this.workload.keys))
        .every(({ messages }) =>
          messages.every(({ sentMs, finishedMs }) => sentMs > nowMs || finishedMs.size > 0),
        )
    return until('the filtered channels have their messages', haveAll, RECOVERY)
  }

  /** After a recovery, `tsq status` must stop reporting errors and warnings. */
  async untilNoAlarm(): Promise<void> {
    const endMs = performance.now() + RECOVERY.timeoutMs
    for (; ; await sleep(STATUS_INTERVAL_MS)) {
      const output = await this.status()
      const alarms = falseAlarms(output, this.faults, this.#syncFailures, performance.now())
      if (alarms.length === 0) return
      if (performance.now() > endMs) return this.note('status', `a false alarm: ${alarms[0]}`)
    }
  }

  /** For each group of clients, its pauses and their limit. */
  pauses(): [name: string, pauses: Pause[], limitMs: number][] {
    const nowMs = performance.now()
    const { keys, consumers } = this.workload
    const jobs = jobPauses(this.#record, nowMs).map((pause) => apartFrom(this.outages, pause))
    return [
      ['jobs', jobs.filter((pause) => !isMail(pause)), LIMIT_MS],
      ['mail', jobs.filter(isMail), LIMIT_MS],
      ['local', localPauses(this.httpRecord, nowMs), LIMIT_MS],
      ...consumers.map((one): [string, Pause[], number] => {
        // The absences of a consumer that uses discovery are unknown, and so part of its pauses.
        const pollMs = one.absences === undefined ? one.reconnectMs : 0
        const pauses = keys
          .flatMap((key) => flowPauses(key, one, nowMs))
          .map((pause) => (one.absences === undefined ? since(this.discoveryFromMs, pause) : pause))
          .map((pause) => apartFrom(this.outages, pause, pollMs))
        return [one.name, pauses, LIMIT_MS + pollMs]
      }),
      ...this.filtered.map((channel): [string, Pause[], number] => {
        const pauses = owedKeys(channel, keys)
          .flatMap((key) => flowPauses(key, { name: channel.name, reconnectMs: 0 }, nowMs))
          .map((pause) => apartFrom(this.outages, pause))
        return [channel.name, pauses, LIMIT_MS]
      }),
    ]
  }

  /** Those of the kind `loss` mean something only at the end. */
  violations(): Violation[] {
    const history = this.workload.history.map((event) => ({
      ...event,
      atMs: event.timeMs - performance.timeOrigin,
    }))
    // Messages have no leases.
    const faults = this.faults.map((fault) => ({ ...fault, keepsLeases: false }))
    return [
      ...this.#noted,
      ...lostJobs(this.#record),
      ...judgeJobs(this.#record),
      ...judgeAnswers(this.#record),
      ...judgeReports(this.application.reports.all, this.faults),
      ...judgeConfirmations(this.httpRecord),
      ...judgeLocalTopic(this.httpRecord),
      ...judgeMessages(history, CHANNELS, faults),
      ...this.filtered.flatMap((channel) => judgeFiltered(channel, history, faults)),
      ...missedRefusals(this.#statuses, history),
      ...this.pauses().flatMap(([, pauses, limitMs]) => [
        ...stalls(pauses, limitMs),
        ...missedPauses(this.#statuses, pauses, limitMs),
      ]),
    ].toSorted((a, b) => a.atMs - b.atMs)
  }

  get httpRecord(): HttpRecord {
    const { messages, failures } = this.httpClients
    const { faults, upgradedMs } = this
    return {
      messages,
      failures,
      faults,
      upgradedMs,
      disruptions: this.#disruptions,
      syncFailures: this.#syncFailures,
    }
  }

  get #addressFlags(): string[] {
    const { host } = this.site.machines[0]!
    return this.isCluster ? [] : [`--nsqd-http-address=https://${host}:${PORTS.https}`]
  }

  get #record(): JobRecord & AnswerRecord {
    const { jobs, returnsMs, calls } = this.application
    return { jobs, returnsMs, answers: calls.answers, faults: this.faults }
  }
}
