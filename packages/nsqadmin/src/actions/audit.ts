import { appendFile, open } from 'node:fs/promises'

import type { Logger } from '@tsq/daemon'

import type { AuditEntry } from '../api.ts'

/** Entries kept in memory for the web UI. The file keeps all. */
const MAX_ENTRIES = 1_000
/** How many lines may wait to be written; more are dropped and counted. */
const MAX_WAITING = 1_000

/** Records who did what, and the result. */
export class Audit {
  readonly #file: string
  readonly #logger: Logger
  /** Oldest first. */
  readonly #entries: AuditEntry[] = []
  #waiting: string[] = []
  #lost = 0
  #writing: Promise<void> | undefined

  /** @param file appended to; empty for none. */
  constructor(file: string, logger: Logger) {
    this.#file = file
    this.#logger = logger
  }

  /** The last actions, newest first. */
  get entries(): AuditEntry[] {
    return this.#entries.toReversed()
  }

  /** How many lines could not be written to the file. */
  get lost(): number {
    return this.#lost
  }

  /** Checks that the file can be appended to. @throws the error of the file system. */
  async open(): Promise<void> {
    if (this.#file !== '') await appendFile(this.#file, '', { mode: 0o600 })
  }

  add(entry: AuditEntry): void {
    this.#entries.push(entry)
    if (this.#entries.length > MAX_ENTRIES) this.#entries.shift()
    const { action, user, ok } = entry
    const where = [entry.topic, entry.channel, entry.node].filter((one) => one !== undefined)
    const who = user === '' ? entry.remote : `${user} (${entry.remote})`
    this.#logger.info(
      `ACTION: ${action} ${where.join(' ')} by ${who}: ${ok ? 'ok' : entry.message}`,
    )
    if (this.#file === '') return
    if (this.#waiting.length >= MAX_WAITING) {
      this.#lost += 1
      return
    }
    this.#waiting.push(`${JSON.stringify(entry)}\n`)
    this.#writing ??= this.#write().finally(() => (this.#writing = undefined))
  }

  /** Resolves when all entries are written. */
  async close(): Promise<void> {
    await this.#writing
  }

  async #write(): Promise<void> {
    while (this.#waiting.length > 0) {
      const lines = this.#waiting
      this.#waiting = []
      try {
        // Lines are written in order.
        await appendWhole(this.#file, lines.join(''))
      } catch (error) {
        this.#lost += lines.length
        this.#logger.error(`cannot write audit log ${this.#file}`, { err: error })
      }
    }
  }
}

/** A write that fails is removed, so that the next one does not continue a torn line. */
async function appendWhole(file: string, text: string): Promise<void> {
  const bytes = Buffer.from(text)
  await using handle = await open(file, 'a', 0o600)
  const { size } = await handle.stat()
  let written = 0
  try {
    while (written < bytes.length) written += (await handle.write(bytes, written)).bytesWritten
  } catch (error) {
    // Another size means that another process has appended too, or that this is a pipe or device.
    if (written > 0 && (await handle.stat()).size === size + written) await handle.truncate(size)
    throw error
  }
}
