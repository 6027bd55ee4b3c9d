import { Random } from './random.ts'

function parseSeed(text: string): number {
  if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text)
  throw new Error(`invalid TSQ_SEED "${text}": expected a non-negative integer`)
}

/** The seed of every randomized test: 1, unless `TSQ_SEED` is set. */
export const SEED = parseSeed(process.env['TSQ_SEED'] || '1')

/** Returns a seeded replacement for `Math.random`. */
export function seededRandom(): () => number {
  const random = new Random(SEED)
  return () => random.next()
}

let bytes = new Random(SEED)

/** A seeded replacement for `crypto.randomBytes`. Each call returns different bytes. */
export function seededBytes(count: number): Buffer {
  return bytes.bytes(count)
}

/** Starts the shared sequences again, for a new test file. */
export function reseed(): void {
  bytes = new Random(SEED)
  // The code under test also draws random numbers, for jitter and sampling.
  // oxlint-disable-next-line no-restricted-properties
  Math.random = seededRandom()
}

if (/\.test\.[jt]s$/.test(process.argv[1] ?? '')) reseed()
