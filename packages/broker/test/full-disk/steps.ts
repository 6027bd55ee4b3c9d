// Interrupts each step of compaction on a full disk by kills, power cuts and failing calls.
// Invariants, for the running broker and after one and two restarts:
//
// 1. Every live message is delivered exactly once.
// 2. After a restart, segments do not overlap.

import assert from 'node:assert/strict'
import { mock } from 'node:test'

import { Random } from '@tsq/testing'

import { CUTTING_STEPS, type Step } from '../../src/compaction/next-step.ts'
import { Shrink } from '../../src/compaction/shrink.ts'
import { inputOutput, SYSCALLS } from '../support/faulty-files.ts'
import { CHANNEL, ManualBroker, TOPIC } from '../support/manual-broker.ts'
import type { RecordingFiles } from '../support/recording-files.ts'
import { numberOf, type Plan, planOf, SparseDisk } from './sparse-disk.ts'

const STEPS = ['rewrite', ...CUTTING_STEPS]
const DIVIDING_STEPS = ['truncate', 'split', 'move via end'].map((name) => `${name} in a batch`)
const FAULTS = ['kill', 'power cut', 'failing call']
/** Each fault in the middle of each step. */
export const ALL_CASES = [...STEPS, ...DIVIDING_STEPS].flatMap((step) =>
  FAULTS.map((fault) => `${fault} in ${step}`),
)

const CHANGING_CALLS = ['writev', 'writevAt', 'truncate', 'rename', 'remove'] as const
const CALLS = [...CHANGING_CALLS, 'open', 'read', 'size', 'sync', 'syncFolder'] as const
type Call = (typeof CALLS)[number]

interface Failure {
  /** The index of the first call that fails, among all calls within steps. */
  readonly at: number
  /** Whether that call takes effect before it reports the error. */
  readonly takesEffect: boolean
  /** Whether all later calls of the step fail too. */
  readonly lasts: boolean
}

/** Picks up to `size` items for each key, with equal probability. */
class Sample<T> {
  readonly #random: Random
  readonly #size: number
  readonly #groups = new Map<string, { seen: number; items: T[] }>()

  constructor(random: Random, size: number) {
    this.#random = random
    this.#size = size
  }

  offer(key: string, make: () => T): void {
    const group = this.#groups.get(key) ?? { seen: 0, items: [] }
    this.#groups.set(key, group)
    const at = group.seen < this.#size ? group.seen : this.#random.below(group.seen + 1)
    group.seen += 1
    if (at < this.#size) group.items[at] = make()
  }

  get items(): T[] {
    return [...this.#groups.values()].flatMap(({ items }) => items)
  }
}

/**
 * Runs one scenario, and returns the cases that it has checked.
 *
 * @param depth how many crashes and failures are tried for each kind of call in each kind of step.
 */
export function runSteps(seed: number, depth = 1): string[] {
  const random = new Random(seed)
  const plan = planOf(random)
  const checked: string[] = []
  const check = (what: string, details: object, run: () => void): void => {
    try {
      run()
    } catch (cause) {
      const text = `seed ${seed}, ${what}: ${JSON.stringify({ ...details, ...plan })}`
      throw new Error(text, { cause })
    }
    checked.push(what)
  }
  const crashes = new Sample<{ what: string; files: RecordingFiles }>(random, depth)
  const failures = new Sample<{ what: string; failure: Failure }>(random, depth)
  const run = new Run(plan, seed)
  const { disk } = run.sparse
  disk.onChange = ({ kind, file }) => {
    const { step } = run
    if (step === undefined || !/\.log/.test(file)) return
    crashes.offer(`kill ${step}`, () => ({ what: `kill in ${step}`, files: disk.afterKill() }))
    // Only a few outcomes of a power cut tear a truncation.
    for (let i = 0; i < (kind === 'truncate' ? 3 : 1); i++) {
      crashes.offer(`${kind} ${i} ${step}`, () => ({
        what: `power cut in ${step}`,
        files: disk.afterPowerCut(random, random.chance(0.7)),
      }))
    }
  }
  run.compact((call, at) => {
    const key = isChanging(call) ? call : 'other'
    failures.offer(`${key} ${run.step}`, () => {
      const takesEffect = isChanging(call) && random.chance(0.6)
      // With no further call to ask, the outcome of a rename cannot be known.
      const lasts = random.chance(0.4) && !(takesEffect && call === 'rename')
      return { what: `failing call in ${run.step}`, failure: { at, takesEffect, lasts } }
    })
  })
  check('no fault', {}, () => run.assertIntact())
  for (const { what, files } of crashes.items)
    check(what, {}, () => assertRecovers(files, run.live))
  for (const { what, failure } of failures.items) {
    check(what, failure, () => {
      const failing = new Run(plan, seed)
      assert.ok(
        failing.compact(() => undefined, failure),
        'the run repeats itself',
      )
      failing.assertIntact()
    })
  }
  return checked
}

class Run {
  readonly sparse: SparseDisk
  readonly live: readonly number[]
  /** The step in progress. */
  step: string | undefined

  constructor(plan: Plan, seed: number) {
    this.sparse = new SparseDisk(plan, new Random(seed + 1))
    this.live = this.sparse.live.map(numberOf)
    // Otherwise the checkpoint still lists the finished messages.
    if (seed % 4 !== 0) this.sparse.restart()
  }

  /** Returns whether the failure has occurred. */
  compact(onCall: (call: Call, index: number) => void, failure?: Failure): boolean {
    const disk = this.sparse.disk as unknown as Record<Call, (...args: unknown[]) => unknown>
    const state = { calls: 0, isFailing: false, isInCall: false }
    for (const call of CALLS) {
      const original = disk[call].bind(disk)
      disk[call] = (...args) => {
        if (this.step === undefined || state.isInCall) return original(...args)
        if (state.isFailing) throw inputOutput(SYSCALLS[call])
        onCall(call, state.calls)
        const fails = state.calls++ === failure?.at
        state.isFailing = fails && failure.lasts
        state.isInCall = true
        try {
          const result = !fails || failure.takesEffect ? original(...args) : undefined
          if (fails) throw inputOutput(SYSCALLS[call])
          return result
        } finally {
          state.isInCall = false
        }
      }
    }
    const setStep = (step: Step | undefined): void => {
      const isInBatch = step !== undefined && 'cut' in step && step.cut.batchOffset !== undefined
      this.step = isInBatch ? `${step.name} in a batch` : step?.name
      state.isFailing = false
    }
    const { take } = Object.getOwnPropertyDescriptors(Shrink.prototype)
    const watched = mock.method(Shrink.prototype, 'take', function* (this: Shrink, step: Step) {
      setStep(step)
      try {
        yield* take.value!.call(this, step)
      } finally {
        setStep(undefined)
      }
    })
    try {
      this.sparse.fill()
      this.sparse.compact()
    } finally {
      watched.mock.restore()
      mock.reset()
    }
    return failure !== undefined && state.calls > failure.at
  }

  assertIntact(): void {
    const { disk, broker, consumer } = this.sparse
    disk.onChange = () => undefined
    assertRecovers(disk.afterKill(), this.live)
    consumer.leave()
    // With room, routine compaction goes to work on whatever the steps have left.
    disk.foreignBytes = 0
    assertDelivers(broker, this.live, 70_000)
    assertRecovers(disk.afterKill(), this.live)
  }
}

function isChanging(call: Call): boolean {
  return CHANGING_CALLS.some((one) => one === call)
}

/** The first start compacts what the crash has left, which must not mislead the second. */
function assertRecovers(files: RecordingFiles, live: readonly number[]): void {
  const broker = new ManualBroker(files)
  let end = 0
  for (const { firstSequence, endSequence } of broker.topic(TOPIC).log.segments!.list) {
    assert.ok(firstSequence >= end, 'segments do not overlap')
    end = endSequence
  }
  assertDelivers(broker, live, 15_000)
  assertDelivers(new ManualBroker(files.afterKill()), live, 0)
}

/** Finishes the messages that a crash has brought back, and then waits for compaction. */
function assertDelivers(broker: ManualBroker, live: readonly number[], waitMs: number): void {
  const reader = broker.subscribe(TOPIC, CHANNEL, { msgTimeoutMs: 600_000 })
  broker.run()
  const found: number[] = []
  for (const delivery of reader.take()) {
    if (live.includes(numberOf(delivery))) found.push(numberOf(delivery))
    else reader.finish(delivery)
  }
  assert.deepEqual(
    found.toSorted((a, b) => a - b),
    live,
  )
  broker.pass(waitMs)
}
