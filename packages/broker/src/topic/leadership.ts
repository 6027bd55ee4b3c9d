/** A node's term as the leader of a shard, as the logs in that shard see it. */
export interface Leadership {
  /** False once the lease has expired, since another node may lead the shard by now. */
  readonly mayDeliver: boolean
  /** Whether dead letters can be stored although the disk refuses publishes. */
  readonly takesDeadLetters: boolean
  /** A message could not be stored. The term must end: its id is forgotten here, but may still reach the stream. */
  onStorageFailure(): void
  /** A segment is damaged. The term must end before its messages are skipped, since the stream still has them. */
  onDamage(file: string): void
}
