// The faults of one machine, and the deaths of the application's processes.

import { setTimeout as sleep } from 'node:timers/promises'

import { type Random, until } from '@tsq/testing'

import { INTERMITTENT_ROWS } from '../../partitions/limping/intermittent-rows.ts'
import type { Roles } from '../../partitions/limping/placement.ts'
import type { Repair } from '../../partitions/limping/site/network.ts'
import type { Machine } from '../../partitions/limping/site/site.ts'
import { watchGrowth } from '../../partitions/limping/verdict/resources.ts'
import { log } from '../log.ts'
import { type Row, ROWS } from '../../partitions/limping/rows.ts'
import { LIMIT_MS, namesOf } from '../../partitions/limping/verdict/judge.ts'
import { HTTP_WORKERS, RELAYS, WORKERS } from '../application/application.ts'
import { RECOVERY, type Stage } from '../stage.ts'
import type { Fault } from '../verdict/record.ts'
import { type Expectation, judgeDiagnosis } from '../verdict/status.ts'

/** Returns once the cluster has recovered. `random` is the step's own. */
export type Step = (stage: Stage, random: Random) => Promise<void>
export type Steps = Readonly<Record<string, Step>>

/** A brief fault ends while the cluster is still reacting to it. */
export const BRIEF_MS = [2_000, 20_000] as const
/** A lasting one outlasts the limit, so that a pause which only the repair ends is too long. */
export const LASTING_MS = [LIMIT_MS + 10_000, LIMIT_MS + 45_000] as const
/** The default of the Python and Go libraries. */
const LEASE_MS = 15_000

const POWER_CUT: Row = {
  name: 'machine:power-cut',
  part: 'process',
  culprits: ['faulty'],
  inject: ({ faulty }) => cutPower(faulty),
}

export async function cutPower({ number, nats, nsqd }: Machine): Promise<Repair> {
  log(`machine ${number} loses its power`)
  const services = [nats, nsqd]
  // Frozen processes cannot notice that their disks fail first.
  for (const service of services) await service.freeze()
  for (const { disk } of services) await disk.cutPower()
  const starts = await Promise.all(services.map((service) => service.kill()))
  return async () => {
    for (const { disk } of services) await disk.remount()
    log(`machine ${number} starts`)
    for (const start of starts) await start()
  }
}

/** Records the time of `cause` and the recovery as a fault, which may repeat runs. */
export async function asFault(
  stage: Stage,
  scope: Omit<Fault, 'startMs' | 'endMs'>,
  cause: () => Promise<unknown>,
): Promise<void> {
  const fault = { ...scope, startMs: performance.now(), endMs: Infinity }
  stage.faults.push(fault)
  await cause()
  await stage.untilRecovered()
  fault.endMs = performance.now()
}

export function drawRoles({ site: { machines } }: Stage, random: Random): Roles {
  const faulty = random.pick(machines)
  const peer = random.pick(machines.filter((one) => one !== faulty))
  return { faulty, peer, third: machines.find((one) => one !== faulty && one !== peer)! }
}

/** Runs `tsq status`, and notes what is wrong with its report. */
export async function diagnose(
  stage: Stage,
  culprits: readonly Machine[],
  healthy: readonly Machine[],
  rules: Pick<Expectation, 'isDue' | 'allowsNotice'>,
): Promise<void> {
  const expected = { culprits: culprits.map(namesOf), healthy: healthy.map(namesOf), ...rules }
  for (const text of judgeDiagnosis(await stage.status(), expected)) stage.note('status', text)
}

/** Begins a row's fault, and records what that fault may do to the faulty machine's local topic. */
function inject(stage: Stage, row: Row, roles: Roles): Promise<Repair> {
  const losesUnsynced = row === POWER_CUT || /disk:(?:nsqd|both):read-only/.test(row.name)
  const begin = (): Promise<Repair> =>
    row.inject(roles, stage.site, () => {
      log('THE FAULT BEGINS AGAIN')
      if (losesUnsynced) void stage.loseUnsynced(roles.faulty, () => Promise.resolve())
      stage.workload.publishAll()
    })
  if (losesUnsynced) return stage.loseUnsynced(roles.faulty, begin)
  if (/(?:disk|process):(?:nsqd|both):/.test(row.name)) stage.disrupt(roles.faulty)
  return begin()
}

function stepOf(row: Row): Step {
  return async (stage, random) => {
    const roles = drawRoles(stage, random)
    const { faulty, peer, third } = roles
    const culprits = row.culprits.map((role) => roles[role])
    const healthy = stage.site.machines.filter((one) => !culprits.includes(one))
    const isLasting = row.lastsMs !== undefined || random.chance(0.7)
    const [leastMs, mostMs] = isLasting ? LASTING_MS : BRIEF_MS
    const lengthMs = row.lastsMs ?? random.between(leastMs, mostMs)
    const statusAfterMs = row.lastsMs ?? (isLasting ? LIMIT_MS : lengthMs / 2)
    const rules = {
      isDue: isLasting && row.mayGoUnnoticed !== true,
      allowsNotice: row.allowsNotice,
    }
    const scope = {
      keepsLeases: row.name === 'process:nsqd:killed',
      fillsDisk: row.name.endsWith(':full'),
    }

    await asFault(stage, scope, async () => {
      log(
        `THE FAULT BEGINS on machine ${faulty.number}, with peer ${peer.number}, for ${lengthMs} ms`,
      )
      const growth = watchGrowth(third.nsqd)
      const repair = await inject(stage, row, roles)
      stage.workload.publishAll()
      const diagnosed = sleep(statusAfterMs).then(() => diagnose(stage, culprits, healthy, rules))
      await Promise.all([sleep(lengthMs), isLasting && diagnosed])
      for (const text of growth()) stage.note('operation', text)
      log('THE REPAIR BEGINS')
      await Promise.all([repair(), diagnosed])
    })
    // A server may stop when its disk fails.
    if (row.part === 'disk') faulty.nats.exits = faulty.nsqd.exits = 0
  }
}

const stepsOf = (rows: readonly Row[]): Steps =>
  Object.fromEntries(rows.map((row) => [row.name, stepOf(row)]))

export const LIMPING = stepsOf([
  ...ROWS.filter(({ placement }) => placement === undefined),
  POWER_CUT,
])
/** A row of rare dropouts would take a third of the run. */
export const DROPOUTS = stepsOf(
  INTERMITTENT_ROWS.filter(({ name }) => /^(short|long|stalls):/.test(name)),
)
export const PACKET_LOSS = stepsOf(INTERMITTENT_ROWS.filter(({ name }) => name.startsWith('loss:')))

/** Kills each worker in Python and Go in the middle of a job. */
async function killHttpWorkers(stage: Stage): Promise<void> {
  const { application } = stage
  for (const name of HTTP_WORKERS) {
    // A job that is interrupted twice would wait for longer than the limit.
    const isBusy = (): boolean =>
      application.pending.some(
        ({ kind, runs: [first] }) =>
          kind === 'long' && first?.worker === name && first.endMs === Infinity,
      )
    application.addsOnlyLongMail = true
    await until(`${name} runs a long job`, isBusy, { ...RECOVERY, everyMs: 100 })
    application.addsOnlyLongMail = false
    await asFault(stage, { workers: [name] }, async () => {
      await application.stop(name, 'SIGKILL')
      application.startHttpWorker(name)
      // Its job stays with it until the lease ends.
      await sleep(LEASE_MS)
    })
  }
}

export const HTTP_WORKER_FAULTS: Steps = { 'libraries:workers-killed': killHttpWorkers }

export const APPLICATION_FAULTS: Steps = {
  'application:worker-killed'(stage, random) {
    const name = random.pick(WORKERS)
    return asFault(stage, { workers: [name] }, async () => {
      await stage.application.stop(name, 'SIGKILL')
      await sleep(random.between(...BRIEF_MS))
      stage.application.startWorker(name)
    })
  },

  /** Each in turn, so that the active one is among them. That must repeat nothing. */
  async 'application:relays-killed'(stage, random) {
    for (const name of RELAYS) {
      await stage.application.stop(name, 'SIGKILL')
      stage.application.startRelay(name)
      await sleep(random.between(...BRIEF_MS))
    }
    await stage.untilRecovered()
  },
}
