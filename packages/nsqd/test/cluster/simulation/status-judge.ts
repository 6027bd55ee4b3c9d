// Checks the findings of `tsq status` against what the clients saw. It asks only when it expects a finding, so the nodes must have
// kept the history by themselves.

import type { Finding } from '@tsq/clusterinfo'

import { findingsOf, namesTopic } from '../../support/status.ts'
import { FIRST_CHANNEL, TOPIC } from './clients.ts'
import type { SimulatedCluster } from './cluster.ts'

/** A refusal must be named within this time. */
const CHECK_MS = 1_000
/** A channel with a backlog that has delivered nothing for this long must be named, and then be an error. */
const NAMED_MS = 40_000
const ERROR_MS = 150_000
/** No error may remain this long after the clients are done. */
const HEALED_MS = 90_000
const STALL_CODES = new Set([
  'DELIVERY_STALLED',
  'NO_CONSUMER',
  'LEADER_WITHOUT_CONSUMER',
  'NO_LEADER',
  'PARTITION_STALLED',
  'HANDOVER',
])

const isHealed = (all: Finding[]) => all.every(({ level }) => level !== 'error')

export class StatusJudge {
  /** How many of each were checked. */
  readonly judged = { refusals: 0, stalls: 0 }
  readonly #cluster: SimulatedCluster
  readonly #channels = new Map<string, { readonly deliveries: number; checks: number }>()

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
    this.#check()
  }

  async checkHealed(): Promise<void> {
    const { timeline, idleUntilMs } = this.#cluster
    const endMs = Math.max(timeline.now, idleUntilMs) + HEALED_MS
    while (timeline.now < endMs && !isHealed(this.#findings())) await timeline.pass(5_000)
    this.#expect('an error remains', isHealed)
  }

  #check(): void {
    const { timeline, listening, history } = this.#cluster
    timeline.after(CHECK_MS, () => this.#check())
    for (const node of listening.filter((one) => history.refusers.delete(one))) {
      this.judged.refusals += 1
      const isNamed = (one: Finding) =>
        one.code === 'PUBLISHES_REFUSED' && namesTopic(one, TOPIC) && one.cause.includes(node.name)
      this.#expect(`a refusal by ${node.name} is not named`, (all) => all.some(isNamed))
    }
    for (const [channel, deliveries] of history.deliveries) {
      const last = this.#channels.get(channel)
      const isStalled =
        last?.deliveries === deliveries &&
        listening.length > 0 &&
        history.missing(FIRST_CHANNEL).some((one) => one.endsWith(` on ${channel}`))
      if (isStalled) this.#checkStall(channel, ++last.checks * CHECK_MS)
      else this.#channels.set(channel, { deliveries, checks: 0 })
    }
  }

  #checkStall(channel: string, ms: number): void {
    if (ms !== NAMED_MS && ms !== ERROR_MS) return
    this.judged.stalls += 1
    // A channel without any consumer may be intended.
    const isSevere = ({ level, code }: Finding) =>
      ms < ERROR_MS || level === 'error' || code === 'NO_CONSUMER'
    // An outage of NATS stalls every topic, and is reported once.
    const isNamed = (one: Finding) =>
      one.code === 'NO_QUORUM' ||
      (STALL_CODES.has(one.code) && namesTopic(one, TOPIC) && isSevere(one))
    this.#expect(`a stall of ${channel} is not named after ${ms} ms`, (all) => all.some(isNamed))
  }

  #findings(): Finding[] {
    return findingsOf(this.#cluster.listening)
  }

  #expect(otherwise: string, holds: (findings: Finding[]) => boolean): void {
    const findings = this.#findings()
    if (holds(findings)) return
    const shown = findings.map(({ level, cause }) => `${level}: ${cause}`).join(' | ')
    this.#cluster.history.violations.push(`status: ${otherwise}: ${shown}`)
  }
}
