// Observes whether messages flow. It samples counters that are kept anyway, so it costs nothing per message.
// See docs/dev/status.md#symptoms.

import { type Broker, type Steps, TimeSlicer, type Topic, whyFull } from '@tsq/broker'
import type { FlowSnapshot } from '@tsq/admin/stats'

import { ClientRisks } from './client-risks.ts'
import { Discards } from './discards.ts'
import { Filters } from './filters.ts'
import { Pointers } from './pointers.ts'
import { rateWaitsOf } from './rate-waits.ts'
import { Refusals } from './refusals.ts'
import { Stalls } from './stalls.ts'
import { timedPausesOf } from './timed-pauses.ts'
import { Unmatched } from './unmatched.ts'
import { Waits } from './waits.ts'

const SAMPLE_MS = 5_000

export class FlowMonitor {
  readonly refusals: Refusals
  readonly #broker: Broker
  readonly #slicer: TimeSlicer
  readonly #stalls = new Stalls()
  readonly #waits = new Waits()
  readonly #discards = new Discards()
  readonly #pointers = new Pointers()
  readonly #filters = new Filters()
  readonly #unmatched = new Unmatched()
  readonly #risks = new ClientRisks()
  #cancelTimer: (() => void) | undefined

  /** Samples until {@link close}. */
  constructor(broker: Broker) {
    this.#broker = broker
    this.#slicer = new TimeSlicer(broker.clock)
    this.refusals = new Refusals(broker)
    this.#schedule()
  }

  close(): void {
    this.#slicer.stop()
    this.#cancelTimer?.()
  }

  /** Samples one topic per item, so the result is current. An item is undefined if there is nothing to report. */
  *snapshots(only?: string): Iterable<FlowSnapshot | undefined> {
    const names =
      only === undefined
        ? new Set([...this.#broker.list().map(({ name }) => name), ...this.refusals.topics])
        : [only]
    for (const name of names) {
      const topic = this.#broker.find(name)
      const refusals = this.refusals.of(name)
      // Only a topic that has refused can be in a producer's way, and the test may read the disk.
      const full = topic?.parts
        .filter(({ intake }) => intake.refusedCount > 0)
        .map((part) => part.intake.overShare ?? whyFull(part))
        .find((why) => why !== undefined)
      const lists = {
        ...(full !== undefined && { full }),
        ...(refusals.length > 0 && { refusals }),
        ...(topic && this.#sample(topic)),
      }
      yield Object.keys(lists).length === 0 ? undefined : { topic_name: name, ...lists }
    }
  }

  #sample(topic: Topic): Partial<FlowSnapshot> {
    const nowMs = this.#broker.clock.now()
    const stalls = this.#stalls.sample(topic, nowMs)
    const waits = this.#waits.sample(topic, this.#broker.clock.wallMs())
    const pauses = timedPausesOf(topic, this.#broker.clock.wallMs())
    const rateWaits = rateWaitsOf(topic, this.#broker.clock.wallMs())
    const discards = this.#discards.sample(topic, nowMs)
    const pointers = this.#pointers.sample(topic, nowMs)
    const fields = this.#filters.sample(topic, nowMs)
    const unmatched = this.#unmatched.sample(topic, nowMs)
    const risks = this.#risks.sample(topic, nowMs)
    return {
      ...(stalls.length > 0 && { stalls }),
      ...(waits.length > 0 && { waits }),
      ...(pauses.length > 0 && { timed_pauses: pauses }),
      ...(rateWaits.length > 0 && { rate_waits: rateWaits }),
      ...(discards.length > 0 && { discards }),
      ...(pointers.length > 0 && { unmatched_pointers: pointers }),
      ...(fields.length > 0 && { missing_filter_fields: fields }),
      ...(unmatched.length > 0 && { unmatched_messages: unmatched }),
      ...(risks.length > 0 && { client_risks: risks }),
    }
  }

  #schedule(): void {
    const { clock, logger } = this.#broker
    const failed = (error: unknown): void => {
      if (this.#slicer.isStopped) return
      logger.error(`internal error while sampling the topics: ${(error as Error).stack}`)
      this.#schedule()
    }
    this.#cancelTimer = clock.after(SAMPLE_MS, () =>
      this.#slicer.start(this.#sampleAll(), () => this.#schedule(), failed),
    )
  }

  *#sampleAll(): Steps<void> {
    this.refusals.forgetOld()
    for (const topic of this.#broker.list()) {
      if (!topic.own.isExiting) this.#sample(topic)
      yield
    }
  }
}
