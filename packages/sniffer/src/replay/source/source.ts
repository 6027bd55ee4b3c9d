// The publishes in recordings, captures or live traffic, and what is missing from them.

import { CaptureError } from '../../capture/capture-error.ts'
import { MissingProgramError } from '../../capture/decompress.ts'
import { Input } from '../../capture/input.ts'
import { lossesIn } from '../../pipeline/account-report.ts'
import type { LiveValues } from '../../pipeline/options.ts'
import { isRecording, readRecording } from '../../record/format/read-recording.ts'
import type { Damage, Recorded, Records } from '../../record/format/recorded.ts'
import { whyNoPublishes } from '../../record/no-publishes.ts'
import { isJsonLines, readLines } from '../../record/read-lines.ts'
import { externalAddresses } from '../../record/this-machine.ts'
import { counted, whole } from '../../show/units.ts'
import { CaptureRecording, type CaptureRecordingOptions } from './capture-recording.ts'
import { inOrder, type Publishes, mergeByTime } from './ordered.ts'

/** Enough to tell the formats apart. */
const START_BYTES = 8
/** Further notes are only counted. */
const MAX_NOTES = 20
/** When a pipe has been silent for this long, publishes stop waiting for earlier ones and for their responses. */
const QUIET_MS = 2_000

export class Source implements AsyncDisposable {
  /** Losses that the recordings report: the first ones, and how many there are. */
  readonly notes: string[] = []
  noteCount = 0
  readonly damages: Damage[] = []
  /** Whether a recording is damaged, truncated or empty. */
  isDamaged = false
  /** Decodes each capture by itself and keeps NAT copies, which is how an old `--state` file numbers publishes. */
  usesOldNumbering = false
  readonly #options: CaptureRecordingOptions
  #inputs: readonly Input[] = []
  /** The captures of the first round, whose accounts are reported. */
  readonly #reported: CaptureRecording[] = []
  /** Those, and the captures of the current round. */
  #captures: CaptureRecording[] = []
  /** Whether a file could not be read to its end, which fails the command even without `--strict`. */
  #hasFailed = false
  #rounds = 0
  #isAborted = false

  constructor(options: CaptureRecordingOptions) {
    this.#options = options
  }

  /** Reads files from their start, merged by time. All captures among them are decoded together. */
  async *read(paths: readonly string[]): Publishes {
    const isFirst = ++this.#rounds === 1
    this.#captures = [...this.#reported]
    this.#inputs = await Input.openAll(paths)
    const sources: Publishes[] = []
    const captures: Input[] = []
    const empty: Input[] = []
    for (const [source, input] of this.#inputs.entries()) {
      const start = await this.#startOf(input)
      if (start.length === 0) empty.push(input)
      else if (!isRecording(start) && !isJsonLines(start)) captures.push(input)
      else {
        const onOther = (record: Recorded): void => void (isFirst && this.#note(input, record))
        const quietMs = input.isStream ? QUIET_MS : undefined
        sources.push(inOrder(this.#recordsOf(input, start, isFirst), { source, quietMs, onOther }))
      }
    }
    if (this.#isAborted) return
    if (captures.length === 0 && sources.length > 0) {
      if (isFirst) for (const { path } of empty) this.#damaged(`${path}: is empty; skipped`)
      if (empty.length > 0) this.#hasFailed = true
    } else if (this.usesOldNumbering) {
      sources.push(...[...captures, ...empty].map((input) => this.#decode([input])))
    } else sources.push(this.#decode([...captures, ...empty]))
    yield* mergeByTime(sources)
  }

  /** Whether any of the regular files is a capture. */
  static async hasCapture(paths: readonly string[]): Promise<boolean> {
    for (const input of await Input.openAll(paths)) {
      if (!input.canReopen) continue
      const start = await input.start(START_BYTES).catch(() => Buffer.alloc(0))
      if (start.length > 0 && !isRecording(start) && !isJsonLines(start)) return true
    }
    return false
  }

  /** Captures publishes until `stop`, except this program's own. */
  async *capture(request: LiveValues): Publishes {
    const captured = this.#capture(externalAddresses())
    const records = captured.records((pipeline) => pipeline.readLive(request))
    const { ownClientId } = this.#options
    for await (const run of inOrder(records, { ahead: 0 })) {
      yield run.filter(({ publish }) => publish.connection.clientId !== ownClientId)
    }
  }

  /** Ends a live capture. What was captured is still read. */
  stop(): void {
    for (const { pipeline } of this.#captures) pipeline.stop()
  }

  /** Makes the publishes end soon, even on a quiet pipe. */
  abort(): void {
    this.#isAborted = true
    for (const { pipeline } of this.#captures) pipeline.abort()
    for (const input of this.#inputs) void input.close()
  }

  /** Everything that is known to be missing, after the last publish was read. */
  get losses(): string[] {
    const damage = this.isDamaged ? ['part of the source recording was damaged'] : []
    return [
      ...this.notes,
      ...damage,
      ...this.#reported.flatMap(({ pipeline }) => lossesIn(pipeline.account)),
    ]
  }

  /** Why it has no publishes. */
  whyEmpty(): string {
    const [captured] = this.#captures
    if (captured !== undefined) return whyNoPublishes(captured.recorder, captured.pipeline)
    return 'the recording is empty; check the --port and filter that tsq record was given'
  }

  /** Prints the notes of the recordings and the account of the captures. Returns false if the command must fail. */
  async report({ withNotes = true } = {}): Promise<boolean> {
    await this[Symbol.asyncDispose]()
    const { warn, values } = this.#options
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
    for (const captured of this.#captures) captured.close()
    await Promise.all(this.#captures.map(({ ended }) => ended))
  }

  #decode(inputs: readonly Input[]): Publishes {
    const records = this.#capture().records((pipeline) => pipeline.readFiles(inputs))
    const quietMs = inputs.some(({ isStream }) => isStream) ? QUIET_MS : undefined
    return inOrder(records, { source: this.#inputs.indexOf(inputs[0]!), quietMs })
  }

  #capture(hosts?: readonly string[]): CaptureRecording {
    const captured = new CaptureRecording(
      { ...this.#options, keepsNatCopies: this.usesOldNumbering },
      hosts,
    )
    this.#captures.push(captured)
    if (this.#rounds <= 1) this.#reported.push(captured)
    return captured
  }

  /** Empty for an input of which nothing can be read. */
  async #startOf(input: Input): Promise<Buffer> {
    try {
      return await input.start(START_BYTES)
    } catch (error) {
      if (error instanceof CaptureError) return Buffer.alloc(0)
      if (error instanceof MissingProgramError)
        throw error.forInput(input.path, this.#options.command)
      throw new Error(`${input.path}: ${(error as Error).message}`, { cause: error })
    }
  }

  async *#recordsOf(input: Input, start: Buffer, isFirst: boolean): AsyncGenerator<Records> {
    const onDamage = ({ message, cause }: CaptureError): void => {
      // A recorder that is killed leaves a gzip file without its end.
      if ((cause as NodeJS.ErrnoException | undefined)?.code !== 'Z_BUF_ERROR')
        this.#hasFailed = true
      if (isFirst) this.#damaged(`${input.path}: ${message}; read up to that point`)
    }
    const warn = (text: string): void => {
      if (isFirst) this.#options.warn(`${input.path}: ${text}`)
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
      yield* isRecording(start) ? readRecording(pieces()) : readLines(pieces(), warn)
    } catch (error) {
      if (this.#isAborted) return
      throw new Error(`${input.path}: ${(error as Error).message}`, { cause: error })
    }
  }

  #note({ path }: Input, record: Recorded): void {
    if (record.kind === 'note' && this.noteCount++ < MAX_NOTES) this.notes.push(record.text)
    if (record.kind !== 'damage' || this.#isAborted) return
    this.damages.push(record)
    const what = record.isTail ? 'the end is cut off' : 'damaged'
    this.#damaged(
      `${path}: ${what}; skipped ${counted(record.bytes, 'byte')} at offset ${record.offset}`,
    )
  }

  #damaged(text: string): void {
    this.isDamaged = true
    this.#options.warn(text)
  }
}
