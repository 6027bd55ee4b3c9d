// The settings of a job queue. `Queue` declares them, and nsqd adds them for other languages.

/** A queue's default settings. Each applies only if no instance and no operator has set a value. */
export const DEFAULTS = {
  max_attempts: 5,
  // By default go-nsq and pynsq discard a message whose attempt count is above 5.
  max_reported_attempts: 5,
  retry: '10s..1h',
  retry_jitter: 0.25,
  max_delay: '3650d',
  max_run_time: '1d',
  finish_on_shutdown: 'yes',
  dedupe_for: '1h',
}
/**
 * A partition makes the queue one log for the whole cluster. nsqd applies it only with replication, and
 * asking for it costs each declaration a request for the topic's statistics.
 */
export const SERVER_DEFAULTS = { ...DEFAULTS, partitions: 1 }
export const REQUIRED = { dedupe_by: 'id', track_ids: 'yes' }

/** Why a connection with several nodes cannot use a queue that each of them would store by itself. */
export function severalNodesReason(topic: string): string {
  return `a queue is one log, but this connection finds several nodes, and each keeps topic ${topic} by itself. Either name one node, or replicate the topic: the nodes then move its jobs into the cluster by themselves`
}
