import type { Chunk } from '../../log/memory/chunk.ts'

/** What the window and its users need of an ordered channel. `KeyOrder` implements and documents it. */
export interface Order {
  readonly heldCount: number
  readonly droppedCount: number
  readonly isPlaced: boolean
  readonly isFull: boolean
  begin(): void
  isFree(chunk: Chunk, sequence: number, offset: number): boolean
  startRun(): void
  take(sequence: number): void
  holdNext(): void
  handedOut(first: number, count: number): void
  leave(sequence: number): void
  drop(sequence: number): void
  dropOldest(): boolean
}
