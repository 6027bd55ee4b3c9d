import { readFileSync } from 'node:fs'

import { putFile } from '@tsq/daemon'

import { type Range, RangeSet } from './range-set.ts'
import { newReplayTag } from './replay-ids.ts'

const EVERY_MS = 1_000

interface Content {
  /** The identity of the replay: its input, selection and targets. */
  readonly replay: string
  readonly tag?: string | undefined
  readonly done: Readonly<Record<string, readonly Range[]>>
}

/** Tracks the publishes that each target has acknowledged, so that an interrupted replay can resume. */
export class StateFile implements Disposable {
  /** Whether the file has the old identity. It keeps that identity, since its numbers stay the old ones. */
  readonly isOld: boolean
  /** Part of the ids of this replay. Undefined in a file of 0.9.0, whose replay has sent the recorded ids. */
  readonly tag: string | undefined
  /** Called when periodic saves begin to fail. */
  warn: (text: string) => void = () => {}
  #isFailing = false
  readonly #path: string
  readonly #replay: string
  readonly #done = new Map<string, RangeSet>()
  /** Undefined if the file is only read. */
  readonly #timer: NodeJS.Timeout | undefined

  /**
   * @param replay the identity of this replay. Sequence numbers are meaningless in any other.
   * @param oldReplay its identity in a file with the old numbering, if it can have one
   * @throws {Error} when the file can't be used
   */
  constructor(path: string, replay: string, oldReplay?: string, isReadOnly = false) {
    const content = read(path)
    this.#path = path
    this.tag = content === undefined ? newReplayTag() : content.tag
    this.#replay = content?.replay ?? replay
    this.isOld = this.#replay === oldReplay
    if (this.#replay !== replay && !this.isOld) {
      throw new Error(
        `${path} belongs to another replay; use the same files, targets and selection flags as before, or another --state`,
      )
    }
    for (const [key, ranges] of Object.entries(content?.done ?? {})) {
      this.#done.set(key, new RangeSet(ranges))
    }
    if (isReadOnly) return
    this.save()
    this.#timer = setInterval(() => this.#trySaving(), EVERY_MS)
    this.#timer.unref()
  }

  /** The finished publishes for one target, round and recording. */
  doneOf(target: string, round: number, source: number): RangeSet {
    const key = `${target} ${round} ${source}`
    const settled = this.#done.get(key) ?? new RangeSet()
    this.#done.set(key, settled)
    return settled
  }

  save(): void {
    const done = Object.fromEntries([...this.#done].map(([key, { ranges }]) => [key, ranges]))
    const content: Content = { replay: this.#replay, tag: this.tag, done }
    putFile(this.#path, JSON.stringify(content), { draft: `${this.#path}.new` })
  }

  #trySaving(): void {
    try {
      this.save()
      this.#isFailing = false
    } catch (error) {
      // The next periodic save may succeed. Only the final one fails the replay.
      if (!this.#isFailing) this.warn(`cannot save ${this.#path}: ${(error as Error).message}`)
      this.#isFailing = true
    }
  }

  [Symbol.dispose](): void {
    if (this.#timer === undefined) return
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
    // Reported below.
  }
  throw new Error(`${path} is not a --state file`)
}
