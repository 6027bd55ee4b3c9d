// What the sources of publishes and of exchanges share: their files and captures, and what is missing from them.

import { isMarkedUtf16, TextError } from '@tsq/daemon'

import { CaptureError } from '../../capture/capture-error.ts'
import { MissingProgramError } from '../../capture/decompress.ts'
import { Input } from '../../capture/input.ts'
import { lossesIn } from '../../pipeline/account-report.ts'
import type { Pipeline, PipelineOptions } from '../../pipeline/pipeline.ts'
import { isRecording } from '../../record/format/read-recording.ts'
import type { Damage, Recorded } from '../../record/format/recorded.ts'
import { isGor } from '../../record/http/gor.ts'
import { isJsonLines } from '../../record/read-lines.ts'
import { counted, whole } from '../../show/units.ts'

/** Enough to tell the formats apart. */
export const START_BYTES = 32
/** A live replay is three seconds behind its capture, which must not wait for it. */
export const LIVE_AHEAD_BYTES = 64 << 20
/** Further notes are only counted. */
const MAX_NOTES = 20
/** When a pipe has been silent for this long, nothing waits for what may still come. */
export const QUIET_MS = 2_000

export type SourceOptions = Omit<PipelineOptions, 'keptBytes' | 'listener' | 'onProgress'>

export interface Capture {
  readonly pipeline: Pipeline
  /** Resolves when the pipeline has ended, so that its account is final. */
  readonly ended: Promise<void>
  close(): void
}

/** A recording, a file of goreplay, HAR, or lines of JSON. */
export interface StoredFile {
  readonly input: Input
  /** Its first bytes. */
  readonly start: Buffer
  /** Its position on the command line. */
  readonly index: number
}

export function isStored(start: Buffer): boolean {
  return isRecording(start) || isJsonLines(start) || isGor(start)
}

export abstract class InputSource<C extends Capture> implements AsyncDisposable {
  /** Losses that the recordings report: the first ones, and how many there are. */
  readonly notes: string[] = []
  noteCount = 0
  readonly damages: Damage[] = []
  /** Whether a recording is damaged, truncated or empty. */
  isDamaged = false
  protected readonly options: SourceOptions
  protected inputs: readonly Input[] = []
  /** The captures of the first round and of the current one. */
  protected captures: C[] = []
  /** The captures of the first round, whose accounts are reported. */
  readonly #reported: C[] = []
  /** Whether a file could not be read to its end, which fails the command even without `--strict`. */
  #hasFailed = false
  #rounds = 0
  #isAborted = false

  constructor(options: SourceOptions) {
    this.options = options
  }

  /** Ends a live capture. What was captured is still read. */
  stop(): void {
    for (const { pipeline } of this.captures) pipeline.stop()
  }

  /** Makes the reading end soon, even on a quiet pipe. */
  abort(): void {
    this.#isAborted = true
    for (const { pipeline } of this.captures) pipeline.abort()
    for (const input of this.inputs) void input.close()
  }

  /** Everything that is known to be missing, after the end of the input. */
  get losses(): string[] {
    const damage = this.isDamaged ? ['part of the source recording was damaged'] : []
    const { protocol } = this.options.values
    return [
      ...this.notes,
      ...damage,
      ...this.#reported.flatMap(({ pipeline }) => lossesIn(pipeline.account, protocol)),
    ]
  }

  /** Why it has no traffic. */
  abstract whyEmpty(): string

  /** Adds a note, as if a recording had it. */
  addLoss(text: string): void {
    if (this.#rounds <= 1 && this.noteCount++ < MAX_NOTES) this.notes.push(text)
  }

  /** Prints the notes of the recordings and the account of the captures. Returns false if the command must fail. */
  async report({ withNotes = true } = {}): Promise<boolean> {
    await this[Symbol.asyncDispose]()
    const { warn, values } = this.options
    if (withNotes && this.noteCount > 0) {
      warn('recording incomplete:')
      for (const note of this.notes) warn(`  ${note}`)
      const more = this.noteCount - this.notes.length
      if (more > 0) warn(`  and ${whole(more)} more notes`)
    }
    const isComplete = this.noteCount === 0 && !this.isDamaged
    const results = this.#reported.map(({ pipeline }) => pipeline.report())
    return !results.includes(false) && !this.#hasFailed && (isComplete || !values.isStrict)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.abort()
    for (const captured of this.captures) captured.close()
    await Promise.all(this.captures.map(({ ended }) => ended))
  }

  /** Begins a round of reading. Only the first round reports what is missing. */
  protected async open(
    paths: readonly string[],
  ): Promise<{ files: StoredFile[]; captures: Input[] }> {
    this.#rounds += 1
    this.captures = [...this.#reported]
    this.inputs = await Input.openAll(paths)
    const files: StoredFile[] = []
    const captures: Input[] = []
    const empty: Input[] = []
    for (const [index, input] of this.inputs.entries()) {
      const start = await this.#startOf(input)
      // Lines are split at a byte, and a recording may be too large to convert in memory.
      if (isMarkedUtf16(start)) throw new TextError(input.path)
      if (start.length === 0) empty.push(input)
      else if (isStored(start)) files.push({ input, start, index })
      else captures.push(input)
    }
    if (this.#isAborted) return { files: [], captures: [] }
    if (captures.length > 0 || files.length === 0)
      return { files, captures: [...captures, ...empty] }
    for (const { path } of empty) this.#damaged(`${path}: is empty; skipped`)
    if (empty.length > 0) this.#hasFailed = true
    return { files, captures }
  }

  protected addCapture(captured: C): C {
    this.captures.push(captured)
    if (this.#rounds <= 1) this.#reported.push(captured)
    return captured
  }

  /** Decodes a file up to any damage of its compression. Errors and warnings get its name. */
  protected async *readFile<T>(
    input: Input,
    decode: (pieces: AsyncIterable<Buffer>, warn: (text: string) => void) => AsyncIterable<T>,
  ): AsyncGenerator<T> {
    const onDamage = ({ message, cause }: CaptureError): void => {
      // A recorder that is killed leaves a gzip file without its end.
      if ((cause as NodeJS.ErrnoException | undefined)?.code !== 'Z_BUF_ERROR')
        this.#hasFailed = true
      this.#damaged(`${input.path}: ${message}; read up to that point`)
    }
    const warn = (text: string): void => {
      if (this.#rounds === 1) this.options.warn(`${input.path}: ${text}`)
    }
    async function* pieces(): AsyncGenerator<Buffer> {
      try {
        yield* input.pieces()
      } catch (error) {
        if (!(error instanceof CaptureError)) throw error
        onDamage(error)
      }
    }
    try {
      yield* decode(pieces(), warn)
    } catch (error) {
      if (this.#isAborted) return
      throw new Error(`${input.path}: ${(error as Error).message}`, { cause: error })
    }
  }

  /** Takes the notes and the damage among the records of a file. */
  protected note({ path }: Input, record: Recorded): void {
    if (record.kind === 'note') this.addLoss(record.text)
    if (record.kind !== 'damage' || this.#isAborted || this.#rounds > 1) return
    this.damages.push(record)
    const what = record.isTail ? 'the end is cut off' : 'damaged'
    this.#damaged(
      `${path}: ${what}; skipped ${counted(record.bytes, 'byte')} at offset ${record.offset}`,
    )
  }

  /** Empty for an input of which nothing can be read. */
  async #startOf(input: Input): Promise<Buffer> {
    try {
      return await input.start(START_BYTES)
    } catch (error) {
      if (error instanceof CaptureError) return Buffer.alloc(0)
      if (error instanceof MissingProgramError)
        throw error.forInput(input.path, this.options.command)
      throw new Error(`${input.path}: ${(error as Error).message}`, { cause: error })
    }
  }

  #damaged(text: string): void {
    if (this.#rounds > 1) return
    this.isDamaged = true
    this.options.warn(text)
  }
}
