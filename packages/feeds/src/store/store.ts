/** A key and its value. */
export type Entry = readonly [key: string, value: string]

/** A value to put, or undefined to delete it. */
export type Change = readonly [key: string, value: string | undefined]

export interface Range {
  /** Keys behind this one; it is not part of the range itself. */
  readonly after: string
  /** Keys before this one; it is not part of the range itself. */
  readonly before: string
  readonly limit: number
  /** Begin at the end of the range. */
  readonly isBackward?: boolean
}

/** The same text for the same range. */
export function textOfRange({ after, before, limit, isBackward = false }: Range): string {
  return `${after}\n${before}\n${limit} ${isBackward}`
}

export interface StoreReads {
  /** The values of the keys in their order; undefined where there is none. */
  get(keys: readonly string[]): Promise<(string | undefined)[]>
  range(range: Range): Promise<Entry[]>
}

/**
 * Where feeds are kept: texts under keys, in the order of their UTF-8 bytes. `keys.ts` says what lies where. Of one store there is one
 * user at a time.
 */
export interface Store extends StoreReads, AsyncDisposable {
  /** Makes all changes or none, the last one of each key. When it resolves, they outlive a power cut. */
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
