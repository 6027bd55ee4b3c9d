// The ways in which a file call can fail. An outcome that is added here joins every enumeration.

import { setImmediate as turn } from 'node:timers/promises'

import { nodeError } from './node-errors.ts'

/** What a call does to the file system. `create` is an open that may create or change the file. */
export type CallKind =
  | 'open'
  | 'create'
  | 'read'
  | 'write'
  | 'sync'
  | 'truncate'
  | 'stat'
  | 'list'
  | 'mkdir'
  | 'rename'
  | 'link'
  | 'remove'

export interface Outcome {
  readonly name: string
  /** The error that the calls fail with. */
  readonly code: string
  /** The calls that it can affect. */
  readonly kinds: readonly CallKind[]
  /** The first write takes only half of its bytes, and reports that without an error. */
  readonly isShort?: boolean
  /** Calls that fail with `code` when the fault occurs once. */
  readonly failures: number
}

/** The system calls that are not named like their kind. */
const SYSCALLS: Partial<Record<CallKind, string>> = {
  create: 'open',
  sync: 'fsync',
  truncate: 'ftruncate',
  list: 'scandir',
  remove: 'unlink',
}
const BY_DESCRIPTOR: ReadonlySet<CallKind> = new Set(['read', 'write', 'sync', 'truncate'])
const NAME_CHANGES = ['create', 'mkdir', 'rename', 'link', 'remove'] as const
const READS = ['open', 'read', 'stat', 'list'] as const

function error(code: string, ...kinds: readonly CallKind[]): Outcome {
  return { name: code, code, kinds, failures: 1 }
}

export const OUTCOMES: readonly Outcome[] = [
  error('ENOSPC', 'create', 'write', 'sync', 'mkdir', 'rename', 'link'),
  error('EDQUOT', 'create', 'write', 'truncate', 'mkdir', 'rename', 'link'),
  { name: 'a short write', code: 'ENOSPC', kinds: ['write'], isShort: true, failures: 0 },
  { name: 'a torn write', code: 'ENOSPC', kinds: ['write'], isShort: true, failures: 1 },
  error('EACCES', 'open', 'stat', 'list', ...NAME_CHANGES),
  error('EROFS', 'write', 'sync', 'truncate', ...NAME_CHANGES),
  error('EMFILE', 'open', 'create', 'list'),
  error('EIO', 'write', 'sync', 'truncate', ...READS, ...NAME_CHANGES),
]

/**
 * A hung volume, for code with asynchronous calls. The call takes effect late, and all other work
 * goes on meanwhile. A synchronous call blocks everything, which is the same as a kill at that call.
 */
export const NO_ANSWER: Outcome = {
  name: 'no answer',
  code: '',
  kinds: ['write', 'sync', 'truncate', ...READS, ...NAME_CHANGES],
  failures: 0,
}
/** Turns of the event loop. Enough for any work that does not wait for the call. */
const HUNG_TURNS = 50

export interface Call {
  readonly kind: CallKind
  /** The file, for the name of a failed case. */
  readonly subject: string
}

/** One cell of an enumeration. */
export interface Fault {
  readonly name: string
  /** The number of the first call that it affects. */
  readonly at: number
  readonly outcome: Outcome
  /** Whether it lasts until a repair, instead of occurring once. */
  readonly isLasting: boolean
}

/** Every call with every outcome that it can have, once and until a repair. */
export function faultsOf(calls: readonly Call[], outcomes = OUTCOMES): Fault[] {
  return calls.flatMap(({ kind, subject }, at) =>
    outcomes
      .filter(({ kinds }) => kinds.includes(kind))
      .flatMap((outcome) =>
        // A short write that lasts is the same as a torn write that lasts.
        (outcome.failures === 0 ? [false] : [false, true]).map((isLasting) => ({
          name: `${outcome.name} at call ${at} (${kind} ${subject}), ${isLasting ? 'until repaired' : 'once'}`,
          at,
          outcome,
          isLasting,
        })),
      ),
  )
}

/** Records the calls of one run of a scenario, and fails those that its fault affects. */
export class Injector {
  readonly calls: Call[] = []
  /** The calls that have thrown the fault's error. */
  readonly failed: Call[] = []
  /** Whether the fault has affected a call. */
  hasStruck = false
  /** Resolves when the call that hangs continues. */
  answered: Promise<void> | undefined
  readonly #fault: Fault | undefined
  #failuresLeft: number

  constructor(fault?: Fault) {
    this.#fault = fault
    this.#failuresLeft = fault?.isLasting === true ? Infinity : (fault?.outcome.failures ?? 0)
  }

  /** Whether the fault fails no call, so that the scenario must succeed. */
  get isHarmless(): boolean {
    return (this.#fault?.outcome.failures ?? 0) === 0
  }

  /** Whether calls of this kind fail until the repair, so that no cleanup can use them. */
  refuses(kind: CallKind): boolean {
    return this.#fault?.isLasting === true && this.#fault.outcome.kinds.includes(kind)
  }

  /** Ends the fault, also one that has not struck yet. */
  repair(): void {
    this.#failuresLeft = -1
  }

  /** Makes an asynchronous call. `call` must report it to {@link call} before anything else. */
  async later<T>(call: () => T): Promise<T> {
    const hangs = this.#fault?.outcome === NO_ANSWER && this.#fault.at === this.calls.length
    if (hangs && this.answered === undefined) {
      this.answered = hang()
      await this.answered
    }
    return call()
  }

  /** @throws the fault's error if this call is to fail. */
  call(kind: CallKind, subject: string): 'whole' | 'short' {
    const number = this.calls.push({ kind, subject }) - 1
    if (this.#fault === undefined || this.#failuresLeft < 0) return 'whole'
    const { at, outcome } = this.#fault
    if (number < at || !outcome.kinds.includes(kind)) return 'whole'
    const isFirst = !this.hasStruck
    this.hasStruck = true
    if (isFirst && outcome.isShort === true) return 'short'
    if (this.#failuresLeft === 0) return 'whole'
    this.#failuresLeft -= 1
    this.failed.push({ kind, subject })
    const paths = BY_DESCRIPTOR.has(kind) ? [] : [subject]
    throw nodeError(outcome.code, SYSCALLS[kind] ?? kind, ...paths)
  }
}

async function hang(): Promise<void> {
  for (let i = 0; i < HUNG_TURNS; i++) await turn()
}

/**
 * Runs a scenario without a fault, and then once for each fault of each call that it made.
 *
 * @param scenario calls `repair` when the fault is to end, and throws if a promise was broken.
 * @returns the number of faults.
 * @throws with the first failed cases, after all have run.
 */
export async function enumerate(
  scenario: (injector: Injector) => Promise<void> | void,
  outcomes = OUTCOMES,
): Promise<number> {
  const recorded = new RecordingInjector()
  await scenario(recorded)
  const faults = faultsOf(recorded.calls.slice(0, recorded.repairedAt), outcomes)
  if (faults.length === 0) throw new Error('the scenario made no call that can fail')
  const failed: string[] = []
  for (const fault of faults) {
    try {
      const injector = new Injector(fault)
      await scenario(injector)
      if (!injector.hasStruck) throw new Error('the scenario did not repeat this call')
    } catch (cause) {
      failed.push(`${fault.name}: ${(cause as Error).message}`)
    }
  }
  if (failed.length === 0) return faults.length
  const shown = failed.slice(0, MAX_SHOWN).join('\n')
  throw new Error(`${failed.length} of ${faults.length} cases failed:\n${shown}`)
}

const MAX_SHOWN = 5

class RecordingInjector extends Injector {
  /** The number of calls before the first repair. Later ones cannot be made to fail. */
  repairedAt: number | undefined

  override repair(): void {
    this.repairedAt ??= this.calls.length
  }
}
