import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { DEFERRED, IN_FLIGHT, SETTLED, WAITING } from '../../src/window/cells.ts'
import { Window } from '../../src/window/window.ts'
import { CheckpointChain, type Store } from '../../src/checkpoint/chain.ts'
import { readCheckpoint } from '../../src/checkpoint/format/reading.ts'
import { Snapshot } from '../../src/checkpoint/snapshot.ts'
import type { Steps } from '../../src/base/steps.ts'

const OWNER = 7
const FIRST = 2 ** 33 - 9_000

/** A window that changes at random. */
class Source {
  readonly window = new Window(FIRST)
  readonly wallOffsetMs = 1_000_000
  /** The state at the last snapshot. */
  expected = ''
  readonly #random: Random
  /** Deferred or dropped ahead of the cursor. */
  readonly #skipped = new Set<number>()

  constructor(seed: number) {
    this.#random = new Random(seed)
    for (let i = 0; i < 40; i++) this.change()
  }

  snapshot(): Snapshot {
    const { window, wallOffsetMs } = this
    const messages = Array.from(window.unsettledSequences(), (one) => [
      one,
      window.stateOf(one) === DEFERRED ? window.deadlineOf(one) + wallOffsetMs : 0,
      window.attemptsOf(one),
      window.wasDelivered(one),
    ])
    const dropped = [...window.droppedAhead.inside(window.cursor, Infinity)]
    const { cursor } = window
    this.expected = describe(cursor, messages, window.held.ranges(), dropped)
    const position = { cursor, absorbed: cursor, isPaused: false, epoch: 1, writtenMs: 1_000_500 }
    return new Snapshot(window, position, wallOffsetMs)
  }

  change(): void {
    const { window } = this
    const random = this.#random
    for (let left = random.below(600); left > 0; left--) {
      if (this.#skipped.has(window.cursor)) window.pass(1)
      else if (left % 50 > 10) window.deliverFresh(1, OWNER, 1, 60)
      else {
        window.held.add(window.cursor)
        window.pass(1)
      }
    }
    window.droppedAhead.dropBelow(window.cursor)
    for (let i = 0; i < 60; i++) this.#changeBehind(FIRST + random.below(window.cursor - FIRST + 1))
    for (let i = 0; i < 20; i++) {
      const sequence = window.cursor + random.below(40_000)
      if (this.#skipped.has(sequence)) continue
      this.#skipped.add(sequence)
      if (random.below(4) === 0) window.dropAhead(sequence)
      else {
        window.addStraggler(sequence, DEFERRED, 0)
        window.setDeadline(sequence, 1 + random.below(1_000))
      }
    }
  }

  #changeBehind(sequence: number): void {
    const { window } = this
    const random = this.#random
    const state = window.stateOf(sequence)
    if (window.held.has(sequence)) {
      window.addStraggler(sequence, WAITING, 0)
      window.held.delete(sequence)
    } else if (state === SETTLED) return
    else if (state !== IN_FLIGHT) {
      window.setState(sequence, WAITING)
      window.redeliver(sequence, OWNER, 1, 60)
    } else if (random.below(2) === 0) window.finish(sequence, OWNER)
    else {
      window.uncount(sequence)
      window.setState(sequence, DEFERRED)
      window.setDeadline(sequence, 1 + random.below(1_000))
    }
  }

  /** Runs the steps, and changes the window between them. Returns how many there were. */
  run(steps: Steps<unknown>, max = Infinity): number {
    let count = 0
    for (; count < max && steps.next().done !== true; count++) this.change()
    steps.return(undefined)
    return count
  }
}

type Ranges = Iterable<readonly [number, number]>

function describe(cursor: number, messages: unknown[][], held: Ranges, dropped: Ranges): string {
  const sorted = messages.toSorted((a, b) => Number(a[0]) - Number(b[0]))
  return JSON.stringify([cursor, sorted, members(held), members(dropped)])
}

function members(ranges: Ranges): number[] {
  return [...ranges].flatMap(([from, to]) => Array.from({ length: to - from }, (_, i) => from + i))
}

function read(file: readonly Uint8Array[]): string {
  const saved = readCheckpoint(Buffer.concat(file))!
  const messages: unknown[][] = []
  saved.forEach((...message) => messages.push(message))
  return describe(saved.cursor, messages, saved.held.ranges(), saved.dropped.ranges())
}

function appendTo(file: Uint8Array[]): Store {
  return function* (parts) {
    yield
    file.push(...parts)
    return true
  }
}

for (const format of ['plain', 'compact'] as const) {
  test(`a ${format} checkpoint and its changes hold the state at which each began`, () => {
    for (let seed = SEED; seed < SEED + 2; seed++) {
      const source = new Source(seed)
      const chain = new CheckpointChain()
      const file: Uint8Array[] = []
      assert.ok(source.run(chain.writeWhole(source, format, appendTo(file))) > 2)
      assert.ok(read(file) === source.expected, `seed ${seed}`)
      for (let round = 0; round < 4; round++) {
        // A write that is abandoned loses no change.
        if (round === 1) source.run(chain.writeChanges(source, appendTo(file)), 1)
        if (round === 2) source.run(chain.writeWhole(source, format, appendTo(file)), 1)
        // Enough for the changes to take several steps.
        if (round === 3) for (let i = 0; i < 30; i++) source.change()
        source.run(chain.writeChanges(source, appendTo(file)))
        assert.ok(read(file) === source.expected, `seed ${seed}, round ${round}`)
      }
    }
  })
}

test('a checkpoint starts over if the window is reset meanwhile', () => {
  const source = new Source(1)
  const chain = new CheckpointChain()
  const file: Uint8Array[] = []
  const steps = chain.writeWhole(source, 'compact', appendTo(file))
  steps.next()
  source.window.reset(FIRST + 100_000)
  while (steps.next().done !== true);
  assert.equal(read(file), describe(FIRST + 100_000, [], [], []))
  assert.equal(chain.canContinue(source), true)
  source.window.reset(FIRST)
  assert.equal(chain.canContinue(source), false)
})
