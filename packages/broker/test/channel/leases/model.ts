// Compares a channel with a map from message to lease, under random operations.

import assert from 'node:assert/strict'

import { Random } from '@tsq/testing'

import { assertCountsAddUp, type MemoryBroker, withSettings } from '../../support/memory-broker.ts'
import { holderOf, type Leased, Worker } from './worker.ts'

/** Time advances in steps, and every lease ends between two of them. */
const STEP_MS = 1_000
const PERIOD_MS = 6_500
const GRACE_MS = 2_500
const MAX_RUN_MS = 20_500
/** The limits that a message may have of its own: below a period, and either side of the channel's. */
const OWN_RUN_MS = [1_500, 8_500, 30_500]
const HOLDERS = 3
const SETTINGS = [{}, { order_by: 'json:/k' }, { fair_by: 'json:/k', max_per_key: 2 }] as const

interface Lease extends Leased {
  worker: Worker
  readonly limitMs: number
  endMs: number
  hasLeft: boolean
}

class Scenario {
  broker: MemoryBroker
  readonly #random: Random
  readonly #settings: (typeof SETTINGS)[number]
  /** The attempts of each unsettled message, in the order of publishing. */
  readonly #attempts = new Map<string, number>()
  readonly #ownRunMs = new Map<string, number>()
  readonly #leases = new Map<string, Lease>()
  readonly #seen: Leased[] = []
  /** The latest connection of each holder. */
  readonly #workers: Worker[] = []
  #nowMs = 0
  #published = 0
  #hasRestarted = false

  constructor(seed: number) {
    this.#random = new Random(Math.imul(seed, 0x9e3779b1))
    this.#settings = this.#random.pick(SETTINGS)
    this.broker = withSettings({ ...this.#settings, max_run_time: `${MAX_RUN_MS}ms` })
    for (let i = 0; i < HOLDERS; i++) this.#connect(i)
  }

  async step(): Promise<void> {
    const random = this.#random
    const number = random.below(HOLDERS)
    const worker = this.#workers[number]!
    const isOpen = !worker.isClosed
    await random.weighted<() => unknown>([
      [6, () => this.#publish()],
      [6, () => this.#advance()],
      [8, () => isOpen && this.#respond(worker)],
      [6, () => isOpen && this.#renew(worker)],
      [2, () => this.#leave(worker)],
      [3, () => this.#connect(number)],
      [0.3, () => this.#empty()],
      [0.5, () => this.#restart()],
    ])()
    this.broker.run()
    for (const one of this.#workers)
      for (const leased of one.takeLeased()) this.#delivered(one, leased)
    this.#compare()
  }

  #publish(): void {
    const body = JSON.stringify({ k: this.#random.below(3), n: ++this.#published })
    this.#attempts.set(body, 0)
    if (this.#random.chance(0.5)) {
      this.broker.publish('t', body)
      return
    }
    const ownMs = this.#random.pick(OWN_RUN_MS)
    this.#ownRunMs.set(body, ownMs)
    this.broker.publish('t', body, 0, { '##max_run_time': `${ownMs}ms` })
  }

  #advance(): void {
    this.#nowMs += STEP_MS
    this.broker.clock.advance(STEP_MS)
    for (const { body, endMs } of this.#leases.values())
      if (endMs < this.#nowMs) this.#leases.delete(body)
  }

  /** Mostly leases that are valid, and sometimes any that there has ever been. */
  #someLeases(): Leased[] {
    const some: Leased[] = [...this.#leases.values()].filter(() => this.#random.chance(0.4))
    const any = this.#seen.length > 0 ? this.#random.pick(this.#seen) : undefined
    return any === undefined || some.some(({ lease }) => lease === any.lease)
      ? some
      : [...some, any]
  }

  #valid({ body, lease }: Leased): Lease | undefined {
    return this.#leases.get(body)?.lease === lease ? this.#leases.get(body) : undefined
  }

  #respond(worker: Worker): void {
    for (const leased of this.#someLeases()) {
      const kind = this.#random.pick(['finished', 'failed', 'postponed'] as const)
      const outcome = kind === 'finished' ? worker.fin(leased) : worker.req(leased, kind)
      assert.equal(outcome, this.#valid(leased) ? 'done' : 'lost')
      if (outcome !== 'done') continue
      this.#leases.delete(leased.body)
      if (kind === 'finished') this.#attempts.delete(leased.body)
      if (kind === 'postponed') this.#attempts.set(leased.body, leased.attempts - 1)
    }
  }

  #renew(worker: Worker): void {
    const listed = this.#someLeases()
    const expected = listed.map((leased) => (this.#valid(leased) ? 'done' : 'lost'))
    assert.deepEqual(worker.renew(...listed), expected)
    for (const lease of listed.flatMap((leased) => this.#valid(leased) ?? [])) {
      const endMs = Math.min(this.#nowMs + PERIOD_MS, lease.limitMs)
      Object.assign(lease, { worker, endMs, hasLeft: false })
      if (endMs >= this.#nowMs) continue
      // A restart has let it outlast its limit.
      this.#leases.delete(lease.body)
      this.broker.clock.advance(0)
    }
    for (const lease of this.#leases.values()) {
      if (lease.worker === worker || lease.worker.holder.id !== worker.holder.id) continue
      this.#leases.delete(lease.body)
      this.#attempts.set(lease.body, lease.attempts - 1)
    }
  }

  #leave(worker: Worker): void {
    if (worker.isClosed) return
    worker.leave()
    this.#left(worker)
  }

  #left(worker: Worker): void {
    for (const lease of this.#leases.values()) {
      if (lease.worker !== worker) continue
      lease.endMs = Math.min(lease.endMs, this.#nowMs + GRACE_MS)
      lease.hasLeft = true
    }
  }

  #connect(number: number): void {
    const earlier = this.#workers[number]
    if (earlier?.isClosed === false) this.#left(earlier)
    const holder = holderOf(number, (earlier?.holder.connection ?? 0) + 1, GRACE_MS)
    const settings = { readyCount: this.#random.pick([0, 1, 4]), msgTimeoutMs: PERIOD_MS }
    this.#workers[number] = new Worker(this.broker.c, holder, settings)
  }

  #empty(): void {
    this.broker.t.emptyChannel(this.broker.c)
    this.#attempts.clear()
    this.#leases.clear()
  }

  async #restart(): Promise<void> {
    const downMs = this.#random.pick([STEP_MS, 10 * STEP_MS])
    this.broker = await this.broker.reopen(downMs)
    this.#nowMs += downMs
    this.#hasRestarted = true
    for (const worker of this.#workers) worker.isClosed = true
    for (const one of this.#leases.values())
      one.endMs = this.#nowMs + (one.hasLeft ? GRACE_MS : PERIOD_MS)
  }

  #delivered(worker: Worker, leased: Leased): void {
    const { body, attempts, lease } = leased
    assert.ok(!this.#seen.some((other) => other.lease === lease), 'a token is used twice')
    assert.ok(!this.#leases.has(body), `${body} is leased twice`)
    assert.equal(attempts, this.#attempts.get(body)! + 1, `the attempts of ${body}`)
    if ('order_by' in this.#settings) assert.equal(body, ofSameKey(this.#attempts, body)[0])
    if ('fair_by' in this.#settings) assert.ok(ofSameKey(this.#leases, body).length < 2)
    this.#seen.push(leased)
    this.#attempts.set(body, attempts)
    const runMs = Math.max(this.#ownRunMs.get(body) ?? MAX_RUN_MS, PERIOD_MS)
    const [endMs, limitMs] = [this.#nowMs + PERIOD_MS, this.#nowMs + runMs]
    this.#leases.set(body, { ...leased, worker, endMs, limitMs, hasLeft: false })
  }

  #compare(): void {
    const { leasedCount, inFlightCount, depth } = this.broker.c.stats()
    const { size } = this.#leases
    assert.deepEqual([leasedCount, inFlightCount, depth], [size, size, this.#attempts.size - size])
    for (const worker of this.#workers.filter(({ isClosed }) => !isClosed)) {
      const held = [...this.#leases.values()].filter((lease) => lease.worker === worker)
      assert.equal(worker.inFlight, held.length)
      if (Object.keys(this.#settings).length === 0) assert.ok(depth === 0 || worker.room() <= 0)
    }
    if (!this.#hasRestarted) assertCountsAddUp(this.broker)
  }
}

function ofSameKey(messages: ReadonlyMap<string, unknown>, body: string): string[] {
  return [...messages.keys()].filter((other) => other.split(',')[0] === body.split(',')[0])
}

export async function checkLeases(seed: number): Promise<void> {
  const scenario = new Scenario(seed)
  try {
    for (let i = 0; i < 150; i++) await scenario.step()
  } catch (error) {
    throw new Error(`seed ${seed} fails`, { cause: error })
  }
}
