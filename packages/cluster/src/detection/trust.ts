// A machine earns trust back by staying healthy, and each relapse makes that take longer.
// See docs/dev/failover.md#probation.

import { DROPOUT_MS, FORGIVEN_MS, PROBATION, SAME_FAILURE_MS } from './times.ts'

/** The state of a node or NATS server that has failed, and is not trusted again yet. */
export interface Probation {
  /** How many times the machine has failed since its record was last clean. */
  readonly failures: number
  /** The time since the last sign of failure. */
  readonly healthyMs: number
  /** For how much longer the machine must stay healthy. */
  readonly leftMs: number
}

/** Probations, each with the address of its node or the name of its NATS server. */
export type Probations = readonly (readonly [name: string, probation: Probation])[]

/**
 * Whether a machine has failed more than once. Such a machine is chosen only if there is no other.
 */
export function hasRelapsed(probation: Probation | undefined): boolean {
  return probation !== undefined && probation.failures > 1
}

/**
 * Whether a machine's present work should move to other machines. That needs two others that are
 * known to be better. If most machines keep failing, the cause is the load or the observer, and
 * moving the work would only move the problem.
 */
export function shouldVacate(
  probation: Probation | undefined,
  others: readonly (Probation | undefined)[],
): boolean {
  return hasRelapsed(probation) && others.filter((other) => !hasRelapsed(other)).length >= 2
}

/** A request that has waited too long. */
export interface Delay {
  readonly sinceMs: number
  /** False if the request has timed out. */
  readonly wasAnswered: boolean
}

interface Failures {
  readonly count: number
  readonly lastMs: number
  /** When the first delayed request was answered. */
  readonly answeredMs: number
  readonly trustedFromMs: number
}

/**
 * Remembers the failures that the detectors report, by the name of the machine that has failed.
 * Callers pass in the time, so this class needs no timer.
 */
export class Trust {
  readonly #failures = new Map<string, Failures>()
  /** For each machine, the times at which it was heard again after a stall, oldest first. */
  readonly #returns = new Map<string, readonly number[]>()

  /**
   * Records a failure. Call this repeatedly for as long as a failure lasts, or once at the end of a
   * delay.
   */
  failed(name: string, nowMs: number, delay?: Delay): void {
    for (const [other, { trustedFromMs }] of this.#failures) {
      if (nowMs - trustedFromMs >= FORGIVEN_MS) this.forget(other)
    }
    const { sinceMs = nowMs, wasAnswered = false } = delay ?? {}
    const last = this.#failures.get(name) ?? { count: 0, lastMs: -Infinity, answeredMs: Infinity }
    const answeredMs = Math.min(last.answeredMs, wasAnswered ? nowMs : Infinity)
    // Under packet loss one delay follows another without a break. Such a series counts as one
    // relapse, however long it lasts.
    const isDelayedAgain = wasAnswered && sinceMs - answeredMs >= SAME_FAILURE_MS
    const isNew = sinceMs - last.lastMs >= SAME_FAILURE_MS || (isDelayedAgain && last.count === 1)
    const count = isNew ? last.count + 1 : last.count
    const waitMs = Math.min(PROBATION.firstMs * PROBATION.factor ** (count - 1), PROBATION.maxMs)
    this.#failures.set(name, { count, lastMs: nowMs, answeredMs, trustedFromMs: nowMs + waitMs })
  }

  /** Records that a machine is heard again after a stall, however short. */
  returned(name: string, nowMs: number): void {
    const times = this.#recentReturns(name, nowMs)
    if (nowMs - (times.at(-1) ?? -Infinity) >= DROPOUT_MS)
      this.#returns.set(name, [...times, nowMs])
  }

  /** The times at which a machine returned from a stall, within the length of a first probation. */
  #recentReturns(name: string, nowMs: number): number[] {
    return (this.#returns.get(name) ?? []).filter((ms) => nowMs - ms < PROBATION.firstMs)
  }

  keepsStalling(name: string, nowMs: number): boolean {
    return this.#recentReturns(name, nowMs).length >= 2
  }

  /**
   * Whether a machine keeps stalling, and at least twice as often as any other. The comparison is
   * needed because a node whose own link is faulty sees every machine stall.
   */
  stallsMost(name: string, nowMs: number): boolean {
    if (!this.keepsStalling(name, nowMs)) return false
    const count = (one: string): number => this.#recentReturns(one, nowMs).length
    return this.#returns.keys().every((one) => one === name || 2 * count(one) <= count(name))
  }

  /** The machine that stalls most, if it has also failed within the length of a first probation. */
  findUnsteady(nowMs: number): string | undefined {
    for (const [name, { lastMs }] of this.#failures) {
      if (nowMs - lastMs < PROBATION.firstMs && this.stallsMost(name, nowMs)) return name
    }
    return undefined
  }

  forget(name: string): void {
    this.#failures.delete(name)
    this.#returns.delete(name)
  }

  /** Undefined while the machine is trusted. */
  probationOf(name: string, nowMs: number): Probation | undefined {
    const failures = this.#failures.get(name)
    if (failures === undefined || nowMs >= failures.trustedFromMs) return undefined
    return {
      failures: failures.count,
      healthyMs: Math.round(nowMs - failures.lastMs),
      leftMs: Math.ceil(failures.trustedFromMs - nowMs),
    }
  }

  /** The probations of all machines that are not trusted. */
  probations(nowMs: number): Probations {
    return [...this.#failures.keys()].flatMap((name): Probations => {
      const probation = this.probationOf(name, nowMs)
      return probation === undefined ? [] : [[name, probation]]
    })
  }
}
