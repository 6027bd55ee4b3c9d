// Decides whether a row has passed, from what clients and an operator saw.

import { checkHistory, type ClientEvent, describeViolations } from '@tsq/testing'

import type { Roles } from '../placement.ts'
import type { Row } from '../rows.ts'
import type { Machine } from '../site/site.ts'
import { codesNaming, harmfulAdvice, type Names } from './advice.ts'
import {
  type Consumer,
  flowPauses,
  gaps,
  type Key,
  longest,
  type Pause,
  publishPauses,
} from './pauses.ts'

/** Every key must flow again within this time, apart from the clients' own reconnect delays. */
export const LIMIT_MS = 30_000
/** Once the limit has passed, a publish that takes this long shows that the cluster has not settled. */
const SETTLED_MS = 10_000
/** Every key gets a message within this time of the start of a dropout. */
const ONSET_MS = 200

export interface Observations {
  readonly row: Row
  readonly roles: Roles
  readonly workload: {
    readonly history: readonly ClientEvent[]
    readonly keys: readonly Key[]
    readonly consumers: readonly Consumer[]
  }
  /** For each plain stream, the times of its acknowledgements. */
  readonly controls: readonly (readonly number[])[]
  readonly statuses: { readonly early: string; readonly late: string }
  /** Whether all probes passed again after the repair, and NATS was healthy. */
  readonly hasRecovered: boolean
  /** The resources of a healthy node that have grown too much. */
  readonly grown: readonly string[]
  readonly faultMs: number
  /** When the fault began again, if it comes and goes. */
  readonly relapsesMs: readonly number[]
  readonly repairMs: number
  readonly nowMs: number
}

/** The longest pauses, without reconnect delays. */
export interface Pauses {
  readonly plainMs: number
  readonly publishMs: number
  /** From a producer to a consumer behind the load balancer. */
  readonly flowMs: number
  /** To a consumer that uses discovery. This one includes the consumer's reconnect delay. */
  readonly discoveryMs: number
  /** Like `flowMs`, for pauses that began after the repair. */
  readonly repairMs: number
}

export interface RowResult {
  /** Empty if the row has passed. */
  readonly failures: readonly string[]
  /** Missing if the row could not be played. */
  readonly pauses?: Pauses
  /** The findings of `tsq status` that name the culprits. */
  readonly codes?: readonly string[]
  /** How busy the test's machine was. */
  readonly conditions?: string
}

export function judge(seen: Observations): RowResult {
  const { row, roles, workload, statuses } = seen
  const channels = workload.consumers.map(({ name }) => name)
  const failures = describeViolations(checkHistory(workload.history, channels))
  const pauses = judgePauses(seen, failures)

  const culprits = row.culprits.map((role) => roles[role])
  const faulty = row.alsoFaulty === undefined ? culprits : [...culprits, roles[row.alsoFaulty]]
  const healthy = [roles.faulty, roles.peer, roles.third].filter((one) => !faulty.includes(one))
  for (const output of Object.values(statuses)) {
    failures.push(...harmfulAdvice(output, healthy.map(namesOf)))
  }
  const codes = codesNaming(
    statuses.late,
    culprits.map(namesOf),
    healthy.map(namesOf),
    row.allowsNotice,
  )
  if (culprits.length > 0 && codes.length === 0 && row.mayGoUnnoticed !== true) {
    failures.push(`tsq status does not name ${culprits.map(({ host }) => host).join(' and ')}`)
  }

  const intact = row.part === 'disk' ? healthy : [...healthy, ...faulty]
  for (const { name, exits } of intact.flatMap(({ nats, nsqd }) => [nats, nsqd])) {
    if (exits > 0) failures.push(`${name} has exited ${exits} times`)
  }
  if (!seen.hasRecovered) failures.push('the cluster has not recovered after the repair')
  return { failures: [...new Set([...failures, ...seen.grown])], pauses, codes }
}

function judgePauses(seen: Observations, failures: string[]): Pauses {
  const { row, faultMs, relapsesMs, repairMs, nowMs } = seen
  const { keys, consumers } = seen.workload
  const during = (all: readonly Pause[]): Pause[] =>
    all.filter(({ startMs, endMs }) => endMs > faultMs && startMs < repairMs)
  const after = (all: readonly Pause[]): Pause[] => all.filter(({ startMs }) => startMs >= repairMs)
  const limit = (what: string, all: readonly Pause[], limitMs: number): number => {
    const worst = longest(all)
    if (worst === undefined) return 0
    const { subject, startMs, endMs, netMs } = worst
    const span = `from ${seconds(startMs - faultMs)} to ${seconds(endMs - faultMs)} s`
    if (netMs > limitMs)
      failures.push(`${what} paused for ${seconds(netMs)} s: ${subject}, ${span}`)
    return netMs
  }

  const publishes = during(publishPauses(keys, nowMs))
  const late = publishes.filter(({ startMs }) => startMs >= faultMs + LIMIT_MS)
  const balanced = consumers.filter(({ absences }) => absences !== undefined)
  const pausesOf = (one: Consumer): Pause[] => keys.flatMap((key) => flowPauses(key, one, nowMs))
  const flows = balanced.flatMap(pausesOf)
  const discoveryMs = consumers
    .filter((consumer) => !balanced.includes(consumer))
    .map((one) => limit('discovery', pausesOf(one), LIMIT_MS + one.reconnectMs))
  const plain = seen.controls.flatMap((times) => gaps('plain', times, nowMs))
  if (row.lastsMs === undefined) limit('long after the fault, publishing', late, SETTLED_MS)
  const healthyKeys = keys.filter(({ producer }) => producer.name !== 'faulty')
  const atLaterDropouts = publishPauses(healthyKeys, nowMs).filter(({ startMs }) =>
    relapsesMs.slice(1).some((ms) => startMs >= ms && startMs < ms + ONSET_MS),
  )
  limit('after two dropouts, publishing', atLaterDropouts, row.calmMs ?? Infinity)
  return {
    plainMs: limit('the plain stream', during(plain), Infinity),
    publishMs: limit('publishing', publishes, LIMIT_MS),
    flowMs: limit('delivery', during(flows), LIMIT_MS),
    discoveryMs: Math.max(...discoveryMs),
    repairMs: limit('after the repair, delivery', after(flows), LIMIT_MS),
  }
}

export function namesOf({ address, host, nats }: Machine): Names {
  return [address, host, nats.name]
}

export function seconds(ms: number): string {
  return (ms / 1_000).toFixed(1)
}
