import type { Random } from '@tsq/testing'

import type { Damage, DamageFixture } from './damage-fixture.ts'

/** A file is cut at every byte of its last 64 KiB. */
const CUT_BYTES = 64 * 1024

/** Flips a random bit. */
export function flip(fixture: DamageFixture, file: string, random: Random): Damage {
  const content = fixture.content(file)
  const at = random.below(content.length)
  content[at]! ^= 1 << random.below(8)
  return { file, content, at, isCut: false }
}

/** How many cuts there are for a file. */
export function cutsOf(fixture: DamageFixture, file: string): number {
  return Math.min(fixture.content(file).length, CUT_BYTES)
}

/** @param bytes to take off the end. */
export function cut(fixture: DamageFixture, file: string, bytes: number): Damage {
  const whole = fixture.content(file)
  const at = whole.length - bytes
  return { file, content: whole.subarray(0, at), at, isCut: true }
}

export function check(fixture: DamageFixture, damage: Damage): void {
  try {
    fixture.check(damage)
  } catch (error) {
    const { file, at, isCut } = damage
    const text = `${file} ${isCut ? 'cut' : 'damaged'} at byte ${at}: ${(error as Error).message}`
    throw new Error(text, { cause: error })
  }
}
