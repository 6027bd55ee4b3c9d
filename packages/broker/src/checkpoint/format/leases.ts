// The leases of a checkpoint, as a list of numbers below 2^48. Each format hides the list where
// releases without leases skip it. The messages are also listed as unsettled, so those releases
// deliver them again.
//
// leases => version(1) log-end is-exact holder*
// holder => id-high id-low connection grace(ms, plus 1; 0 for none) period(ms) has-left count run*
// run    => token from count attempts delivered(Unix ms)

const VERSION = 1
const HEAD_NUMBERS = 3
const HOLDER_NUMBERS = 7
const RUN_NUMBERS = 5

/** Consecutive messages that were leased together. */
export interface LeaseRun {
  readonly token: number
  readonly from: number
  count: number
  /** Including this delivery. */
  readonly attempts: number
  /** Unix ms. */
  readonly deliveredMs: number
}

export interface SavedHolder {
  /** 16 hex digits. */
  readonly id: string
  readonly connection: number
  readonly graceMs: number
  readonly periodMs: number
  /** Whether its connection had closed. */
  readonly hasLeft: boolean
  readonly runs: readonly LeaseRun[]
}

export interface SavedLeases {
  /** The end of the log when the checkpoint was taken. */
  readonly logEnd: number
  /** Whether no lease began or ended after this checkpoint without another being written. */
  readonly isExact: boolean
  readonly holders: readonly SavedHolder[]
}

export function encodeLeases(leases: SavedLeases | undefined): number[] {
  if (leases === undefined) return []
  const numbers = [VERSION, leases.logEnd, Number(leases.isExact)]
  for (const { id, connection, graceMs, periodMs, hasLeft, runs } of leases.holders) {
    const grace = graceMs === Infinity ? 0 : Math.ceil(graceMs) + 1
    numbers.push(Number.parseInt(id.slice(0, 8), 16), Number.parseInt(id.slice(8), 16))
    numbers.push(connection, grace, Math.ceil(periodMs), Number(hasLeft), runs.length)
    for (const run of runs)
      numbers.push(run.token, run.from, run.count, run.attempts, run.deliveredMs)
  }
  return numbers
}

/** Undefined for none, and for those of a later version. The list may end in one padding number. */
export function decodeLeases(numbers: readonly number[]): SavedLeases | undefined {
  if (numbers[0] !== VERSION) return undefined
  let at = HEAD_NUMBERS
  const next = (): number => numbers[at++]!
  const nextHex = (): string => next().toString(16).padStart(8, '0')
  const holders: SavedHolder[] = []
  while (at + HOLDER_NUMBERS <= numbers.length) {
    const [id, connection, grace, periodMs] = [nextHex() + nextHex(), next(), next(), next()]
    const hasLeft = next() === 1
    const runs: LeaseRun[] = []
    for (let left = next(); left > 0 && at + RUN_NUMBERS <= numbers.length; left--) {
      runs.push({
        token: next(),
        from: next(),
        count: next(),
        attempts: next(),
        deliveredMs: next(),
      })
    }
    const graceMs = grace === 0 ? Infinity : grace - 1
    holders.push({ id, connection, graceMs, periodMs, hasLeft, runs })
  }
  return { logEnd: numbers[1]!, isExact: numbers[2] === 1, holders }
}
