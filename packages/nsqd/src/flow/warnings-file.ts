// Keeps the recent warnings in the data path, so that status still shows them after a restart.
//
//   .tsq-warnings   {"saved_at_ms": <Unix time>, "logged": [<as in /stats>]}
//
// The file is not synced, and exists only once there has been a warning.

import { writeFileSync } from 'node:fs'
import { readFile, rename, writeFile } from 'node:fs/promises'
import path from 'node:path'

import { savedLinesIn } from '@tsq/admin/stats'
import type { Broker } from '@tsq/broker'
import type { RecordingLogger } from '@tsq/daemon'

const FILE = '.tsq-warnings'
const OWNER_ONLY = { mode: 0o600 }
/** The least time between two writes. */
const INTERVAL_MS = 1_000

type Host = Pick<Broker, 'clock' | 'failure'>

export class WarningsFile {
  readonly #file: string
  readonly #logger: RecordingLogger
  readonly #host: Host
  #isOpen = false
  #hasChanged = false
  #hasFailed = false
  /** Set during a write and the interval after it. */
  #writing: Promise<void> | undefined
  #cancelTimer: (() => void) | undefined

  constructor(dataPath: string, logger: RecordingLogger, host: Host) {
    this.#file = path.join(dataPath, FILE)
    this.#logger = logger
    this.#host = host
  }

  /** Reads the lines of earlier processes. A file that cannot be read is itself a warning. */
  async load(): Promise<void> {
    try {
      const saved = savedLinesIn(JSON.parse(await readFile(this.#file, 'utf8')))
      const passedMs = Math.max(this.#host.clock.wallMs() - saved.saved_at_ms, 0)
      for (const { level, about, count, text = '', lasting, ...ages } of saved.logged) {
        // This process logs a state again if it still lasts.
        if (lasting === true) continue
        this.#logger.recent.restore({
          level,
          about,
          count,
          text,
          last_age_ms: ages.last_age_ms + passedMs,
          recurrence_ages_ms: ages.recurrence_ages_ms?.map((ms) => ms + passedMs),
        })
      }
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException
      if (code === 'ENOENT') return
      this.#logger.warn(`cannot read the earlier warnings in ${this.#file} - ${message}`)
    }
  }

  /** Saves each new line from now on, until {@link close}. */
  open(): void {
    const { recent } = this.#logger
    this.#isOpen = true
    this.#hasChanged = recent.lines.some((line) => line.before_restart !== true)
    recent.onAdded = () => {
      this.#hasChanged = true
      this.#saveChanges()
    }
    recent.onCrash = () => this.#saveAtOnce()
    this.#saveChanges()
  }

  async close(): Promise<void> {
    const { recent } = this.#logger
    this.#isOpen = false
    recent.onAdded = recent.onCrash = undefined
    this.#cancelTimer?.()
    await this.#writing
    if (this.#hasChanged) await this.#write()
  }

  #saveChanges(): void {
    if (this.#hasChanged) this.#writing ??= this.#writeAndPause()
  }

  async #writeAndPause(): Promise<void> {
    // The broker may be in the middle of the change that it has just logged.
    await Promise.resolve()
    // What room a full disk has left is needed to empty it.
    if (this.#isOpen && this.#host.failure() === undefined) await this.#write()
    if (!this.#isOpen) return
    this.#cancelTimer = this.#host.clock.after(INTERVAL_MS, () => {
      this.#writing = undefined
      this.#saveChanges()
    })
  }

  async #write(): Promise<void> {
    const draft = `${this.#file}.partial`
    this.#hasChanged = false
    try {
      await writeFile(draft, this.#content(), OWNER_ONLY)
      await rename(draft, this.#file)
      this.#hasFailed = false
    } catch (error) {
      this.#failed(error as Error)
    }
  }

  /** Writes the file in place, since a write of the draft may be in progress. */
  #saveAtOnce(): void {
    this.#isOpen = false
    try {
      writeFileSync(this.#file, this.#content(), OWNER_ONLY)
    } catch (error) {
      this.#failed(error as Error)
    }
  }

  #failed({ message }: Error): void {
    this.#hasChanged = true
    if (this.#hasFailed) return
    this.#hasFailed = true
    this.#logger.warn(`cannot save the recent warnings - ${message}`, { about: 'disk' })
  }

  #content(): string {
    const logged = this.#logger.recent.lines
    return JSON.stringify({ saved_at_ms: Math.round(this.#host.clock.wallMs()), logged })
  }
}
