// The leases of a checkpoint, as a list of numbers below 2^48. Each format hides the list where
// releases without leases skip it. The messages are also listed as unsettled, so those releases
// deliver them again.
//
// leases => version(1) log-end is-exact holder* interruption* stop*
// holder => id-high id-low connection grace(ms, plus 1; 0 for none) period(ms) has-left count run*
// run    => token from count attempts delivered(Unix ms)
//
// interruption => sequence stops is-started crash candidates 0 0
// stop         => sequence 0 0 0 0 1 0
//
// An interruption and a stop have the form of a holder without leases, which is not written otherwise.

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

/** One crash that a message was in, or only its stops. See `Interruptions`. */
export interface SavedInterruption {
  readonly sequence: number
  readonly stops: number
  readonly isStarted: boolean
  /** Numbers the crashes of a checkpoint from 1; 0 for none. */
  readonly crash: number
  readonly candidates: number
}

export interface SavedLeases {
  /** The end of the log when the checkpoint was taken. */
  readonly logEnd: number
  /** Whether no lease began or ended after this checkpoint without another being written. */
  readonly isExact: boolean
  readonly holders: readonly SavedHolder[]
  readonly interruptions?: readonly SavedInterruption[] | undefined
  /** The messages that were cancelled while they were in flight. */
  readonly stopped?: readonly number[] | undefined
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
  for (const { sequence, stops, isStarted, crash, candidates } of leases.interruptions ?? [])
    numbers.push(sequence, stops, Number(isStarted), crash, candidates, 0, 0)
  for (const sequence of leases.stopped ?? []) numbers.push(sequence, 0, 0, 0, 0, 1, 0)
  return numbers
}

/** Undefined for none, and for those of a later version. The list may end in one padding number. */
export function decodeLeases(numbers: readonly number[]): SavedLeases | undefined {
  if (numbers[0] !== VERSION) return undefined
  let at = HEAD_NUMBERS
  const next = (): number => numbers[at++]!
  const nextHex = (): string => next().toString(16).padStart(8, '0')
  const holders: SavedHolder[] = []
  const interruptions: SavedInterruption[] = []
  const stopped: number[] = []
  while (at + HOLDER_NUMBERS <= numbers.length) {
    const end = at + HOLDER_NUMBERS
    if (numbers[end - 1] === 0 && numbers[end - 2] === 1) {
      stopped.push(next())
      at = end
      continue
    }
    if (numbers[end - 1] === 0) {
      interruptions.push({
        sequence: next(),
        stops: next(),
        isStarted: next() === 1,
        crash: next(),
        candidates: next(),
      })
      at = end
      continue
    }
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
  return {
    logEnd: numbers[1]!,
    isExact: numbers[2] === 1,
    holders,
    ...(interruptions.length > 0 && { interruptions }),
    ...(stopped.length > 0 && { stopped }),
  }
}
