import { appendFile, open, stat } from 'node:fs/promises'

import type { Logger } from '@tsq/daemon'

import type { AuditEntry } from '../api.ts'

/** Entries kept in memory for the web UI. The file keeps all. */
const MAX_ENTRIES = 1_000
/** How many lines may wait to be written; more are dropped and counted. */
const MAX_WAITING = 1_000

/** The action of an entry for a request that the user was not allowed to make. */
export const REFUSED = 'refused'
/** Any viewer can cause refusals, and must not be able to push the actions out of memory. */
const MAX_REFUSALS = 100
/** How much of the file's end is read at the start. */
const MAX_LOADED_BYTES = 8 * 1024 * 1024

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

  /** Checks that the file can be appended to, and loads its last entries. @throws the error of the file system. */
  async open(): Promise<void> {
    if (this.#file === '') return
    await appendFile(this.#file, '', { mode: 0o600 })
    try {
      for (const entry of await lastEntries(this.#file)) this.#keep(entry)
    } catch (error) {
      // The file may be open for writing only.
      this.#logger.warn(`cannot read the earlier entries of audit log ${this.#file}`, {
        err: error,
      })
    }
  }

  add(entry: AuditEntry): void {
    this.#keep(entry)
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

  #keep(entry: AuditEntry): void {
    const entries = this.#entries
    entries.push(entry)
    if (isRefusal(entry) && entries.filter(isRefusal).length > MAX_REFUSALS)
      entries.splice(entries.findIndex(isRefusal), 1)
    if (entries.length > MAX_ENTRIES) entries.shift()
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

function isRefusal({ action }: AuditEntry): boolean {
  return action === REFUSED
}

/** Oldest first. A pipe or device has none. */
async function lastEntries(file: string): Promise<AuditEntry[]> {
  const stats = await stat(file)
  if (!stats.isFile()) return []
  const length = Math.min(stats.size, MAX_LOADED_BYTES)
  await using handle = await open(file, 'r')
  const { buffer, bytesRead } = await handle.read(
    Buffer.alloc(length),
    0,
    length,
    stats.size - length,
  )
  return buffer.toString('utf8', 0, bytesRead).split('\n').flatMap(entryIn)
}

/** Empty for a line that is cut off, or that another program has written. */
function entryIn(line: string): AuditEntry[] {
  try {
    const entry = JSON.parse(line) as AuditEntry
    const { time, user, remote, action, message } = entry
    const hasTexts = [user, remote, action, message].every((text) => typeof text === 'string')
    return hasTexts && Number.isFinite(time) ? [entry] : []
  } catch {
    return []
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
