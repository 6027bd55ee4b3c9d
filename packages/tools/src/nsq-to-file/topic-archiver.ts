// Hot: one topic, from its consumer to its files.
//
// Events (messages, a stall, the sync interval, SIGHUP, closing) only set flags. A single loop handles them in
// sequence, so that file operations never overlap.

import type { Message, MessageHandler } from '@tsq/client'
import { type Logger, MAX_TIMER_MS } from '@tsq/daemon'

import { connectProblem } from '../common/fatal-error.ts'
import type { ArchiveFolder, OpenArchive } from './archive-folder.ts'
import type { FileNames } from './file-name.ts'
import { jsonOnOneLine, spansLines } from './one-line.ts'
import { StallDetector } from './stall-detector.ts'

/** The parts of a consumer that the archive uses. */
export interface MessageSource {
  /** Whether nsqd sends no more until messages are finished. */
  readonly isStarved: boolean
  on(event: 'error', listener: (error: Error) => void): unknown
  run(handler: MessageHandler): void
  close(): Promise<void>
}

interface TopicArchiverSettings {
  readonly maxInFlight: number
  readonly syncIntervalMs: number
  readonly rotateSize: number
  readonly rotateIntervalMs: number
  readonly skipEmptyFiles: boolean
  readonly logger: Logger
  /** `[topic/channel] `, the start of each log line. */
  readonly subject: string
  /** Called when files can't be written and no message may be finished any more. */
  readonly onFatal: (error: unknown) => void
}

export class TopicArchiver {
  readonly #consumer: MessageSource
  readonly #names: FileNames
  readonly #folder: ArchiveFolder
  readonly #settings: TopicArchiverSettings
  readonly #stalls: StallDetector
  #arrived: Message[] = []
  /** Appended to a file but not finished yet. */
  #unsynced: Message[] = []
  #open: OpenArchive | undefined
  /** The file opened last. For the same name, the search starts with its next revision. */
  #last: { readonly name: string; readonly revision: number } | undefined
  /** The latest file that has a body on several lines. */
  #splitIn: OpenArchive | undefined
  #isTickDue = false
  #isStalled = false
  #isHangupDue = false
  #isClosing = false
  /** Files can't be written any more, so no message may be finished. */
  #hasFailed = false
  #isWorking = false
  #work: Promise<void> | undefined
  #ticks: NodeJS.Timeout | undefined
  #closed: Promise<void> | undefined

  /** @param consumer not started yet; this class closes it. */
  constructor(
    consumer: MessageSource,
    names: FileNames,
    folder: ArchiveFolder,
    settings: TopicArchiverSettings,
  ) {
    this.#consumer = consumer
    this.#names = names
    this.#folder = folder
    this.#settings = settings
    this.#stalls = new StallDetector(Math.min(settings.syncIntervalMs, MAX_TIMER_MS), () => {
      this.#isStalled = true
      this.#wake()
    })
  }

  /** Starts consuming. An unreachable nsqd is retried indefinitely. */
  start(): void {
    const { logger, subject, syncIntervalMs } = this.#settings
    this.#consumer.on('error', (error) => {
      const address = 'address' in error ? String(error.address) : ''
      logger.error(`${subject}${connectProblem(address, error)}`)
    })
    this.#consumer.run((message) => {
      message.disableAutoResponse()
      this.#arrived.push(message)
      this.#wake()
    })
    this.#ticks = setInterval(
      () => {
        this.#isTickDue = true
        this.#wake()
      },
      Math.min(syncIntervalMs, MAX_TIMER_MS),
    )
  }

  /** Finishes the open file; the next message or interval opens another. */
  hangUp(): void {
    this.#isHangupDue = true
    this.#wake()
  }

  /** Stops receiving, syncs and finishes the messages in flight, and closes the file. Never rejects. */
  close(): Promise<void> {
    return (this.#closed ??= this.#shutDown())
  }

  #wake(): void {
    if (this.#isWorking || this.#hasFailed) return
    this.#isWorking = true
    this.#work = this.#processEvents()
  }

  async #processEvents(): Promise<void> {
    try {
      // Waits for the other messages of the same read, to handle them together.
      await Promise.resolve()
      do {
        await this.#takeArrived()
        if (this.#isTickDue) await this.#tick()
        if (this.#isHangupDue) await this.#finishOpen()
        if (this.#isClosing || this.#isStalled || this.#consumer.isStarved) await this.#sync()
      } while (this.#arrived.length > 0 || this.#isTickDue || this.#isHangupDue || this.#isStalled)
    } catch (error) {
      this.#hasFailed = true
      // A full disk is not the messages' fault, so they are requeued without counting an attempt.
      void this.#consumer.close()
      for (const message of [...this.#unsynced, ...this.#arrived])
        message.requeue(0, { counts: false })
      this.#settings.onFatal(error)
    } finally {
      this.#isWorking = false
    }
  }

  async #takeArrived(): Promise<void> {
    // They stay in the list until all are appended, so that a failure finds them.
    const arrived = this.#arrived.slice()
    const [first] = arrived
    const ageMs = first === undefined ? 0 : Date.now() - first.publishedAt.getTime()
    for (const message of arrived) {
      const nowMs = Date.now()
      let open = this.#open
      const isNew = open === undefined || this.#needsRotation(open, nowMs)
      if (open === undefined || isNew) open = await this.#openNext(nowMs)
      open.file.append(this.#lineOf(message.body, open))
      this.#unsynced.push(message)
      if (isNew || this.#unsynced.length >= this.#settings.maxInFlight) await this.#sync()
      else if (open.file.isFull) await open.file.write()
    }
    this.#arrived.splice(0, arrived.length)
    if (first !== undefined && this.#unsynced.length > 0) this.#stalls.arrived(ageMs)
  }

  #lineOf(body: Buffer, open: OpenArchive): Buffer {
    if (!spansLines(body)) return body
    const line = jsonOnOneLine(body)
    if (line === undefined && this.#splitIn !== open) {
      this.#splitIn = open
      const { logger, subject } = this.#settings
      logger.warn(
        `${subject}${open.file.path} has a message with line breaks that is not JSON, which to_nsq would publish as several; "tsq tail --json" writes any body as one line`,
      )
    }
    return line ?? body
  }

  async #tick(): Promise<void> {
    this.#isTickDue = false
    const nowMs = Date.now()
    if (this.#open === undefined || this.#needsRotation(this.#open, nowMs)) {
      if (this.#settings.skipEmptyFiles) await this.#closeOpen()
      else await this.#openNext(nowMs)
    }
    await this.#sync()
  }

  async #finishOpen(): Promise<void> {
    this.#isHangupDue = false
    await this.#sync()
    await this.#closeOpen()
  }

  /** Whether the file must be rotated. */
  #needsRotation({ file, name }: OpenArchive, nowMs: number): boolean {
    const { rotateIntervalMs, rotateSize } = this.#settings
    if (name !== this.#names.at(nowMs)) return true
    if (rotateIntervalMs > 0 && nowMs - file.openedAtMs > rotateIntervalMs) return true
    return rotateSize > 0 && file.bytes > rotateSize
  }

  async #openNext(nowMs: number): Promise<OpenArchive> {
    await this.#closeOpen()
    const name = this.#names.at(nowMs)
    const revision = this.#last?.name === name ? this.#last.revision + 1 : 0
    const open = await this.#folder.open(name, revision, nowMs)
    this.#last = open
    this.#open = open
    return open
  }

  async #closeOpen(): Promise<void> {
    const open = this.#open
    this.#open = undefined
    if (open !== undefined) await this.#folder.finish(open)
  }

  /** Finishes messages once they are synced. Files closed since the last sync were synced when they were closed. */
  async #sync(): Promise<void> {
    const unsynced = this.#unsynced
    this.#isStalled = false
    this.#stalls.reset()
    if (unsynced.length > 0) {
      const { logger, subject } = this.#settings
      logger.info(`${subject}syncing ${unsynced.length} records to disk`)
    }
    await this.#open?.file.sync()
    for (const message of unsynced) message.finish()
    this.#unsynced = []
  }

  async #shutDown(): Promise<void> {
    clearInterval(this.#ticks)
    // 1. Stop delivery. From now on each message in flight is synced and finished immediately.
    this.#isClosing = true
    const closed = this.#consumer.close()
    this.#wake()
    await closed
    // 2. Wait until the last messages are on disk.
    this.#wake()
    await this.#work
    this.#stalls.reset()
    // 3. Move the file to the output directory.
    if (this.#hasFailed && this.#open !== undefined) await this.#folder.abandon(this.#open)
    else await this.#closeOpen().catch((error: unknown) => this.#settings.onFatal(error))
  }
}
