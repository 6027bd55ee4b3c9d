// Checks the findings of `tsq status` against what the clients saw. It asks only when it expects a finding, so the nodes must have
// kept the history by themselves.

import type { Finding } from '@tsq/admin'

import { findingsOf, namesTopic } from '../../support/status.ts'
import { FIRST_CHANNEL, TOPIC } from './clients.ts'
import type { SimulatedCluster } from './cluster.ts'

/** A refusal must be named within this time. */
const CHECK_MS = 1_000
/** A node that keeps refusing for longer than a failover takes must not be called healthy. */
const REFUSING_MS = 18_000
/** Refusals that are further apart may belong to different faults. */
const REFUSAL_GAP_MS = 5_000
/** A channel with a backlog that has delivered nothing for this long must be named, and then be an error. */
const NAMED_MS = 40_000
const ERROR_MS = 150_000
/** A new leader has no history, so it needs this long to name a stall, and this long to call it an error. */
export const NAMED_AFTER_MOVE_MS = 16_000
const ERROR_AFTER_MOVE_MS = 96_000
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

interface Progress {
  readonly deliveries: number
  stalledMs: number
  /** The last level that was checked. */
  checked?: 'named' | 'error'
}

const isHealed = (all: Finding[]) => all.every(({ level }) => level !== 'error')
const hasAlarm = (all: Finding[]) =>
  all.some(({ level }) => level === 'error' || level === 'warning')
const isResizeWarning = ({ code, level }: Finding) => code === 'RESIZING' && level === 'warning'

export class StatusJudge {
  /** How many of each were checked. */
  readonly judged = { refusals: 0, stalls: 0 }
  readonly #cluster: SimulatedCluster
  readonly #channels = new Map<string, Progress>()
  readonly #leaders = new WeakSet<object>()
  readonly #refusing = new WeakMap<object, { firstMs: number; lastMs: number }>()
  #movedMs = 0
  /** Whether the previous check saw a warning of a change of the partition count. */
  #wasResizing = false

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
    const refusers = listening.filter((one) => history.refusers.delete(one))
    for (const node of refusers) {
      this.judged.refusals += 1
      const isNamed = (one: Finding) =>
        one.code === 'PUBLISHES_REFUSED' && namesTopic(one, TOPIC) && one.cause.includes(node.name)
      this.#expect(`a refusal by ${node.name} is not named`, (all) => all.some(isNamed))
      // The refusal came after the previous check. If a pause has ended since, its warning has too.
      if (this.#noteRefusal(node) > REFUSING_MS && !this.#wasResizing)
        this.#expect(`${node.name} keeps refusing, and is called healthy`, hasAlarm)
    }
    this.#wasResizing = refusers.length > 0 && this.#findings().some(isResizeWarning)
    this.#noteMoves()
    for (const [channel, deliveries] of history.deliveries) {
      const last = this.#channels.get(channel)
      const isStalled =
        last?.deliveries === deliveries &&
        listening.length > 0 &&
        history.missing(FIRST_CHANNEL).some((one) => one.endsWith(` on ${channel}`))
      if (isStalled) this.#checkStall(channel, last)
      else this.#channels.set(channel, { deliveries, stalledMs: 0 })
    }
  }

  /** Returns for how long the node has been refusing. */
  #noteRefusal(node: object): number {
    const { now } = this.#cluster.timeline
    const last = this.#refusing.get(node)
    const firstMs = last !== undefined && now - last.lastMs <= REFUSAL_GAP_MS ? last.firstMs : now
    this.#refusing.set(node, { firstMs, lastMs: now })
    return now - firstMs
  }

  #noteMoves(): void {
    const { timeline, listening } = this.#cluster
    for (const { replication } of listening) {
      for (const leader of replication.coordinator?.shards.led.values() ?? []) {
        if (!this.#leaders.has(leader)) this.#movedMs = timeline.now
        this.#leaders.add(leader)
      }
    }
  }

  #checkStall(channel: string, progress: Progress): void {
    const ms = (progress.stalledMs += CHECK_MS)
    const ledMs = this.#cluster.timeline.now - this.#movedMs
    if (progress.checked === undefined && ms >= NAMED_MS && ledMs >= NAMED_AFTER_MOVE_MS)
      progress.checked = 'named'
    else if (progress.checked === 'named' && ms >= ERROR_MS && ledMs >= ERROR_AFTER_MOVE_MS)
      progress.checked = 'error'
    else return
    this.judged.stalls += 1
    // A channel without any consumer may be intended.
    const isSevere = ({ level, code }: Finding) =>
      progress.checked === 'named' || level === 'error' || code === 'NO_CONSUMER'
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
