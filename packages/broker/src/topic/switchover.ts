import { PublishFailure } from '../log/outcomes.ts'

/**
 * Refuses a publish for now, as while the logs of its topic are being opened, or exchanged for their
 * copies in the shards. That takes a moment, so a caller that can wait should try again instead of reporting it.
 */
export class Switchover extends PublishFailure {
  /** Resolves when the switchover ends, or has taken too long to wait for. */
  readonly ended: Promise<void>

  constructor(message: string, ended: Promise<void>) {
    super('maintenance', message)
    this.ended = ended
  }
}
