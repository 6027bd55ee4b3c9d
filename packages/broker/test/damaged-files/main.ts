// The long form, for every file of a data path, and a large checkpoint: node packages/broker/dist/test/damaged-files/main.js

import { Random, runInParts } from '@tsq/testing'

import { check, truncate, truncationCount, flipBit } from './damages.ts'
import { LARGE_CHECKPOINT, LARGE_SEGMENTS, DamageFixture } from './damage-fixture.ts'

const FLIPS = 1_000

const CASES_PER_STEP = 100
/** A prime stride through the damage cases, so that every file is reached early. */
const STRIDE = 1_000_003

const segments = new DamageFixture(LARGE_SEGMENTS)
const checkpoint = new DamageFixture(LARGE_CHECKPOINT)
const files = [
  ...segments.names.map((file) => ({ fixture: segments, file })),
  { fixture: checkpoint, file: checkpoint.names.find((file) => file.endsWith('billing.channel'))! },
]
const sizes = files.map(({ fixture, file }) => FLIPS + truncationCount(fixture, file))
const goal = sizes.reduce((sum, size) => sum + size, 0)

/** Checks one damage case, by its number. */
function checkCase(number: number): void {
  let left = number
  const at = sizes.findIndex((size) => (left -= size) < 0)
  const { fixture, file } = files[at]!
  left += sizes[at]!
  const isFlip = left < FLIPS
  check(
    fixture,
    isFlip ? flipBit(fixture, file, new Random(number)) : truncate(fixture, file, left - FLIPS + 1),
  )
}

await runInParts({ name: 'damaged-files', unit: 'damages', goal, start: 1 }, (step) => {
  const first = (step - 1) * CASES_PER_STEP
  const end = Math.max(first, Math.min(first + CASES_PER_STEP, goal))
  for (let number = first; number < end; number++) checkCase((number * STRIDE) % goal)
  return end - first
})
