import { apply } from '../commands/apply.ts'
import { Stamps } from '../activity/ids.ts'
import type { Command, Job } from '../commands/command.ts'
import type { FeedId } from '../feed-id.ts'
import { POSTED, within } from '../store/keys.ts'
import type { Store } from '../store/store.ts'

const KEYS_PER_STEP = 1_000

/** Enforces `--feed-size` by removing a feed's oldest activities. It scans all feeds backwards, incrementally. */
export class OldestRemover {
  readonly #store: Store
  readonly #limit: number
  readonly #stamps: Stamps
  #before: string | undefined
  #feed = ''
  /** Activities of `#feed` seen so far. */
  #count = 0

  constructor(store: Store, limit: number, stamps = new Stamps()) {
    this.#store = store
    this.#stamps = stamps
    this.#limit = limit
  }

  /** Checks the next keys, and returns the jobs of its removals. Must not run while commands are applied. */
  async step(): Promise<Job[]> {
    const all = within(POSTED, KEYS_PER_STEP)
    const range = { ...all, isBackward: true, before: this.#before ?? all.before }
    const entries = await this.#store.range(range)
    const commands: Command[] = []
    for (const [key] of entries) {
      const [, feed = '', id = ''] = key.split(' ')
      this.#count = feed === this.#feed ? this.#count + 1 : 1
      this.#feed = feed
      if (this.#count <= this.#limit) continue
      commands.push({ v: 1, at: this.#stamps.next(), op: 'remove', feed: feed as FeedId, id })
    }
    const isEnd = entries.length < KEYS_PER_STEP
    this.#before = isEnd ? undefined : entries.at(-1)![0]
    if (isEnd) this.#feed = ''
    return apply(this.#store, commands)
  }
}
