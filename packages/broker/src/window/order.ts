/** What `Messages` and the statistics need of a channel that schedules by key. `KeyScheduler` implements it. */
export interface Order {
  /** The waiting messages that cannot be delivered now because of their key. */
  readonly heldCount: number
  /** The size of a message's frame, if the index knows it. */
  sizeOf(sequence: number): number | undefined
  /** A message has left flight without being settled. */
  returned(sequence: number): void
  settled(sequence: number): void
  /** Rebuilds the index from the states of the messages. */
  restart(): void
}
