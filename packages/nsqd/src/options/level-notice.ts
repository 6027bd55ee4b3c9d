import { formatDuration } from '@tsq/protocol'

import type { NsqdOptions } from './options.ts'

/** The log line that says what an `OK` means on this node, what that costs, and how to choose otherwise. */
export function levelNotice({
  ackAfter,
  syncTimeoutMs,
}: Pick<NsqdOptions, 'ackAfter' | 'syncTimeoutMs'>): string {
  if (ackAfter === 'fsync') {
    return (
      'DURABILITY: OK means synced to disk. A publisher that awaits each message waits for one sync each time, ' +
      'typically 0.3 to 10 ms; publishes that overlap share a sync. For the speed of NSQ, where a power cut loses ' +
      'acknowledged messages, start with --ack-after=write, or set durability=written on a topic'
    )
  }
  const failure = ackAfter === 'write' ? 'a power cut' : 'a crash or a power cut'
  return (
    `DURABILITY: with --ack-after=${ackAfter}, ${failure} can lose the acknowledged messages of the last ${formatDuration(syncTimeoutMs)}. ` +
    'That does not apply to jobs, events, replicated topics or topics with durability=synced'
  )
}
