/** A key and its value. */
export type Entry = readonly [key: string, value: string]

/** A value to put, or undefined to delete it. */
export type Change = readonly [key: string, value: string | undefined]

export interface Range {
  /** Exclusive lower bound. */
  readonly after: string
  /** Exclusive upper bound. */
  readonly before: string
  readonly limit: number
  /** Read in descending order. */
  readonly isBackward?: boolean
  /** Whether a shared store must first make sure that no other server has taken over the writes. */
  readonly needsPrimary?: boolean
}

/** A cache key for a range. */
export function textOfRange({ after, before, limit, isBackward = false }: Range): string {
  return `${after}\n${before}\n${limit} ${isBackward}`
}

export interface StoreReads {
  /** The values in the order of the keys; undefined for a missing key. */
  get(keys: readonly string[]): Promise<(string | undefined)[]>
  range(range: Range): Promise<Entry[]>
}

/** A key-value store of strings, sorted by UTF-8 bytes, with one writer at a time. `keys.ts` has the key layout. */
export interface Store extends StoreReads, AsyncDisposable {
  /** Why it refuses writes until it has recovered. */
  readonly problem?: string | undefined
  /** Atomic, and durable when it resolves. If a key occurs twice, the last change wins. */
  write(changes: readonly Change[]): Promise<void>
  close(): Promise<void>
}

const SCAN_ENTRIES = 1_000

/** Reads a whole range in ascending order, a chunk at a time. Its `limit` is ignored. */
export async function* scan(store: StoreReads, range: Range): AsyncGenerator<Entry[]> {
  for (let { after } = range; ;) {
    const entries = await store.range({ after, before: range.before, limit: SCAN_ENTRIES })
    if (entries.length > 0) yield entries
    if (entries.length < SCAN_ENTRIES) return
    after = entries.at(-1)![0]
  }
}
