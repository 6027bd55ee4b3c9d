// A file system that records its calls, and gives chosen ones another outcome.

import path from 'node:path'

import type { LogFiles } from '../../src/log/files.ts'
import { doAll, type Steps } from '../../src/base/steps.ts'
import { SYSCALLS, systemError } from '../support/faulty-files.ts'
import type { RecordingFiles } from '../support/recording-files.ts'

/** `later` calls back when it is done. `descriptor` needs a new one. `grows` needs space. */
type Trait = 'reads' | 'changes' | 'grows' | 'writes' | 'syncs' | 'named' | 'descriptor' | 'later'

/** The replacements are made of the other calls. The last three are optional. */
type Call = Exclude<
  keyof LogFiles,
  'replace' | 'replaceInSteps' | 'space' | 'closeLater' | 'identify'
>

/** A new method of `LogFiles` does not compile until it is listed here. */
const CALLS: Readonly<Record<Call, readonly Trait[]>> = {
  makeFolder: ['named', 'changes', 'grows'],
  list: ['named', 'reads', 'descriptor'],
  open: ['named', 'reads', 'descriptor'],
  close: [],
  size: ['reads'],
  sizeAt: ['named', 'reads'],
  writev: ['changes', 'grows', 'writes'],
  writevAt: ['changes', 'grows', 'writes'],
  read: ['reads'],
  readLater: ['reads', 'later'],
  truncate: ['changes'],
  sync: ['syncs'],
  syncLater: ['syncs', 'later'],
  syncFolder: ['named', 'syncs', 'descriptor'],
  syncFolderLater: ['named', 'syncs', 'descriptor', 'later'],
  readWhole: ['named', 'reads', 'descriptor'],
  rename: ['named', 'changes', 'grows'],
  remove: ['named', 'changes'],
  removeLater: ['named', 'changes', 'later'],
  removeFolder: ['named', 'changes'],
  removeFolderLater: [],
}

/** Each outcome, with the traits of the calls that can have it. One in capitals is an error code. */
export const OUTCOMES = {
  ENOSPC: ['grows'],
  EDQUOT: ['grows'],
  'short write': ['writes'],
  EACCES: ['named'],
  EROFS: ['changes', 'syncs'],
  EMFILE: ['descriptor'],
  EIO: ['reads', 'changes', 'syncs'],
  /** The pool beneath a thin volume is full. Only syncs notice it, and report `ENOSPC`. */
  'full pool': ['syncs'],
  'no answer': ['later'],
  /** The volume is away. Files that are open still work. */
  ENOENT: ['named'],
} as const satisfies Record<string, readonly Trait[]>
export type Outcome = keyof typeof OUTCOMES

/** Which calls fail, from the chosen one until the repair. */
export const EXTENTS = ['that call', 'that file', 'that folder', 'all files'] as const

export interface Fault {
  /** The number of the first call that fails. */
  readonly call: number
  readonly outcome: Outcome
  readonly extent: (typeof EXTENTS)[number]
}

export interface Recorded {
  readonly name: Call
  readonly file: string
  readonly traits: readonly Trait[]
}

export function canHave({ traits }: Recorded, outcome: Outcome): boolean {
  return OUTCOMES[outcome].some((trait) => traits.includes(trait))
}

/** The topic whose folder a call uses; undefined for the files outside the topics' folders. */
export function topicOf({ file }: Pick<Recorded, 'file'>): string | undefined {
  return /[/]topics[/]([^./][^/]*)/.exec(file)?.[1]
}

const ROOMY = { freeBytes: 2 ** 34, totalBytes: 2 ** 35 }

export class FailingFiles {
  /** For the broker. */
  readonly files: LogFiles & Pick<RecordingFiles, 'clock'>
  readonly calls: Recorded[] = []
  /** The numbers of the calls that the fault has affected. */
  readonly #failed: number[] = []
  /** The calls that hang. */
  readonly unanswered: { readonly name: Call; readonly perform: () => void }[] = []
  readonly #inner: RecordingFiles
  readonly #names = new Map<number, string>()
  #fault: Fault | undefined

  constructor(inner: RecordingFiles, fault?: Fault) {
    this.#inner = inner
    this.#fault = fault
    const methods = (Object.keys(CALLS) as Call[]).map((name) => [
      name,
      (...args: unknown[]): unknown => this.#call(name, args),
    ])
    this.files = {
      ...(Object.fromEntries(methods) as Pick<LogFiles, Call>),
      replace: (file, content, sync) => doAll(this.#replace(file, [content], sync)),
      replaceInSteps: (file, parts, sync) => this.#replace(file, parts, sync),
      // Unknown at first, so that the calls before the fault are those of a run without one.
      space: () => (fault?.outcome === 'full pool' && this.failedCount > 0 ? ROOMY : undefined),
      get clock() {
        return inner.clock
      },
      set clock(clock) {
        inner.clock = clock
      },
    }
  }

  get failedCount(): number {
    return this.#failed.length
  }

  get isRepaired(): boolean {
    return this.#fault === undefined
  }

  /** The calls from this number on that have failed with an error. */
  failedSince(call: number): Recorded[] {
    if (this.#fault?.outcome === 'no answer') return []
    return this.#failed.filter((one) => one >= call).map((one) => this.calls[one]!)
  }

  /** Ends the fault, if it has begun. */
  repair(): void {
    if (this.failedCount > 0) this.#fault = undefined
    for (const { perform } of this.unanswered.splice(0)) perform()
  }

  #call(name: Call, args: unknown[]): unknown {
    const [target, mode] = args as [string | number, unknown]
    const file = typeof target === 'string' ? target : this.#names.get(target)!
    const creates = name === 'open' && mode === 'append'
    const traits: readonly Trait[] = creates ? [...CALLS.open, 'changes', 'grows'] : CALLS[name]
    this.calls.push({ name, file, traits })
    const perform = (): unknown => Reflect.apply(this.#inner[name], this.#inner, args)
    const outcome = this.#outcomeOfLast()
    if (outcome === undefined) {
      const result = perform()
      if (name === 'open') this.#names.set(result as number, file)
      return result
    }
    this.#failed.push(this.calls.length - 1)
    if (outcome === 'no answer') return void this.unanswered.push({ name, perform })
    // nsqd's file system does not report ENOENT for these.
    if (outcome === 'ENOENT') {
      if (name === 'list') return []
      if (name === 'sizeAt') return undefined
      if (name === 'readWhole' || name === 'remove' || name === 'removeFolder') return undefined
    }
    if (outcome === 'short write') {
      const whole = Buffer.concat(args[1] as Uint8Array[])
      args[1] = [whole.subarray(0, Math.ceil(whole.length / 2))]
      return perform()
    }
    if (traits.includes('syncs') && typeof target === 'number') this.#inner.dropUnsynced(target)
    // A folder is opened before it is synced.
    const failsToOpen = traits.includes('syncs') && ['EACCES', 'EMFILE', 'ENOENT'].includes(outcome)
    const error = systemError(
      outcome === 'full pool' ? 'ENOSPC' : outcome,
      failsToOpen ? 'open' : SYSCALLS[name],
      ...(traits.includes('named') ? [file] : []),
    )
    if (!traits.includes('later')) throw error
    const done = args.at(-1) as (error: Error, bytesRead: number) => void
    return this.#inner.clock.soon(() => done(error, 0))
  }

  #outcomeOfLast(): Outcome | undefined {
    const number = this.calls.length - 1
    if (this.#fault === undefined || number < this.#fault.call) return undefined
    const { call, outcome, extent } = this.#fault
    const last = this.calls[number]!
    const isAffected =
      number === call ||
      extent === 'all files' ||
      (extent === 'that folder' && topicOf(last) === topicOf(this.calls[call]!)) ||
      (extent === 'that file' && last.file === this.calls[call]!.file)
    return isAffected && canHave(last, outcome) ? outcome : undefined
  }

  /** Makes the same calls as nsqd's file system. */
  *#replace(file: string, parts: readonly Uint8Array[], sync: boolean): Steps<void> {
    const { files } = this
    const draft = `${file}.tmp`
    const descriptor = files.open(draft, 'append')
    let isWhole = false
    try {
      this.#inner.truncate(descriptor, 0)
      const whole = Buffer.concat(parts)
      for (let at = 0; at < whole.length;) at += files.writev(descriptor, [whole.subarray(at)])
      yield
      if (sync) files.sync(descriptor)
      isWhole = true
    } finally {
      files.close(descriptor)
      if (!isWhole) files.remove(draft)
    }
    files.rename(draft, file)
    if (sync) files.syncFolder(path.dirname(file))
  }
}
