import type { Change, Store } from './store.ts'

export interface Swap {
  readonly key: string
  readonly expected: string
  readonly next: string
  /** Written together with the swap, or not at all. */
  readonly changes: readonly Change[]
  /** Calls the `onWake` listeners of all processes. */
  readonly wakes: boolean
}

/** A store that several processes use at once. */
export interface SharedStore extends Store {
  /** Identifies this process among them. */
  readonly processId: number
  /** Sets a key unless it exists, and returns its value. */
  putIfAbsent(key: string, value: string): Promise<string>
  /** Compare-and-swap. After a failure it may have happened, or may still happen while the key has the expected value. */
  swap(swap: Swap): Promise<boolean>
  /**
   * False if that process is known to have lost its connection, and undefined if the store cannot tell. A frozen or
   * unreachable one counts as present. It fails if the store does not take this process's writes.
   */
  isPresent(processId: number): Promise<boolean | undefined>
  /** Whether `onWake` works. */
  readonly canWake: boolean
  onWake(listener: () => void): void
  /** The listener is called before any result from another server, which may lack the latest writes. */
  onServerChange(listener: () => void): void
}
