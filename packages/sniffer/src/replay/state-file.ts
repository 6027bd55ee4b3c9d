import { closeSync, fsyncSync, openSync, readFileSync, renameSync, writeSync } from 'node:fs'

import { type Range, Settled } from './settled.ts'

const EVERY_MS = 1_000

interface Content {
  /** What is played, and to where. */
  readonly replay: string
  readonly done: Readonly<Record<string, readonly Range[]>>
}

/** Remembers which publishes a target has, so that a replay that was interrupted can go on. */
export class StateFile implements Disposable {
  /** Whether the file has the old identity. It keeps that identity, since its numbers stay the old ones. */
  readonly isOld: boolean
  readonly #path: string
  readonly #replay: string
  readonly #done = new Map<string, Settled>()
  readonly #timer: NodeJS.Timeout

  /**
   * @param replay tells this replay from others. Numbers of publishes mean nothing in another.
   * @param oldReplay the identity that earlier versions gave this replay, if it differs
   * @throws {Error} when the file can't be used
   */
  constructor(path: string, replay: string, oldReplay?: string) {
    const content = read(path)
    this.#path = path
    this.#replay = content?.replay ?? replay
    this.isOld = this.#replay === oldReplay
    if (this.#replay !== replay && !this.isOld) {
      throw new Error(
        `${path} belongs to another replay; use the same files, targets and selection flags as before, or another --state`,
      )
    }
    for (const [key, ranges] of Object.entries(content?.done ?? {})) {
      this.#done.set(key, new Settled(ranges))
    }
    this.save()
    this.#timer = setInterval(() => this.#trySaving(), EVERY_MS)
    this.#timer.unref()
  }

  /** Of one target, in one round, from one recording. */
  settledOf(target: string, round: number, source: number): Settled {
    const key = `${target} ${round} ${source}`
    const settled = this.#done.get(key) ?? new Settled()
    this.#done.set(key, settled)
    return settled
  }

  save(): void {
    const done = Object.fromEntries([...this.#done].map(([key, { ranges }]) => [key, ranges]))
    const content: Content = { replay: this.#replay, done }
    const next = `${this.#path}.new`
    const file = openSync(next, 'w', 0o600)
    try {
      writeSync(file, JSON.stringify(content))
      fsyncSync(file)
    } finally {
      closeSync(file)
    }
    renameSync(next, this.#path)
  }

  /** If the disk is full now, it may not be in a second. The last time counts. */
  #trySaving(): void {
    try {
      this.save()
    } catch {
      // See above.
    }
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
    this.save()
  }
}

function read(path: string): Content | undefined {
  let text: string
  try {
    text = readFileSync(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
  try {
    const content = JSON.parse(text) as Partial<Content>
    if (typeof content.replay === 'string' && typeof content.done === 'object') {
      return content as Content
    }
  } catch {
    // It says below what is wrong.
  }
  throw new Error(`${path} is not a --state file`)
}
