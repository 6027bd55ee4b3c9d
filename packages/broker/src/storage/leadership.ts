/** A node's term as the leader of a shard, as the logs in that shard see it. */
export interface Leadership {
  /** False once the mandate has expired, since another node may lead the shard by now. */
  readonly mayDeliver: boolean
  /** Whether dead letters can be stored although the disk refuses publishes. */
  readonly takesDeadLetters: boolean
  /**
   * Called when a message could not be stored. The term must end, because this node forgets the
   * message's id although the message may still reach the stream.
   */
  onStorageFailure(): void
  /**
   * Called when a segment is damaged. The term must end before the segment's messages are skipped,
   * since the stream still has them.
   */
  onDamage(file: string): void
}
