// What to write instead, for the names and values of settings that users know from other tools.

const ATTEMPTS = 'write max_attempts, which also counts the first delivery'

/** The advice, and the names that get it. Case and separators do not matter, nor RabbitMQ's `x-` or a final unit. */
const FOREIGN_NAMES: readonly (readonly [advice: string, names: string])[] = [
  [
    ATTEMPTS,
    'retries max_retries retry_limit retry_count attempts tries max_tries delivery_limit max_deliver max_deliveries max_receive_count',
  ],
  [
    'write retry, as in retry=1s..10m',
    'backoff retry_backoff retry_backoff_max retry_delay default_retry_delay retry_in retry_interval requeue_delay',
  ],
  ['write retry_jitter', 'jitter'],
  [
    "write max_run_time for the limit on a job's run time, or ttl for how long a message may wait",
    'timeout time_limit soft_time_limit task_time_limit job_timeout consumer_timeout max_poll_interval',
  ],
  [
    "it is an option of each consumer, and nsqd's flag --msg-timeout; max_run_time limits how long it can be extended",
    'msg_timeout visibility_timeout ack_wait ack_timeout ack_deadline lock_duration',
  ],
  ['write ttl, as in ttl=1h', 'message_ttl msg_ttl expires expire expiry expiration expires_in'],
  [
    'write retain_for to keep finished messages, as in retain_for=7d, or ttl to expire undelivered ones',
    'retention log_retention retention_period message_retention_period retain max_age history',
  ],
  ['write retain_bytes', 'retention_bytes log_retention_bytes retention_size'],
  [
    'write max_depth, as a count or as a size such as 20GB',
    'max_length max_len max_length_bytes max_msgs max_messages max_bytes max_size max_backlog capacity',
  ],
  ['write when_full', 'overflow discard'],
  [
    'write max_attempts, after which a message becomes a dead letter of its own channel',
    'dlq dlx dead dead_letter dead_letters dead_letter_exchange dead_letter_queue dead_letter_topic dead_letter_routing_key redrive_policy',
  ],
  ['write keep_dead_for or max_dead', 'remove_on_fail dead_max_jobs dead_timeout failure_ttl'],
  ['write keep_finished', 'remove_on_complete keep_completed result_expires result_ttl'],
  ['write rate, as in rate=100/m', 'rate_limit limiter throttle max_rate'],
  ['write priorities=yes', 'priority max_priority'],
  [
    'write order_by, as in order_by=key',
    'fifo ordered ordering order ordering_key partition_key single_active_consumer',
  ],
  [
    'write dedupe_by, as in dedupe_by=id',
    'dedupe dedup deduplicate deduplication message_deduplication unique idempotent enable_idempotence',
  ],
  ['write dedupe_for', 'duplicate_window dupe_window dedupe_window unique_for'],
  [
    'write filter on a channel, as in "filter=json:/type in order.*"',
    'routing_key binding_key binding bindings subject subjects filter_subject filter_policy selector where',
  ],
  ['write partitions', 'num_partitions partition_count shards'],
  [
    "it is an option of each consumer: a worker's concurrency, or max_in_flight",
    'concurrency prefetch prefetch_count max_in_flight max_ack_pending workers',
  ],
  [
    "write durability=replicated, which needs nsqd's flag --replicate-to",
    'replicas num_replicas replication replication_factor min_insync_replicas queue_type ha_mode',
  ],
  [
    'omit it: every topic and channel is kept on disk, unless its name ends in #ephemeral',
    'durable persistent storage auto_delete exclusive',
  ],
  [
    "it is nsqd's flag --max-msg-size",
    'max_msg_size max_message_size max_message_bytes maximum_message_size',
  ],
  ['a delay is an option of each message; max_delay limits it', 'delay countdown eta'],
  ['use "tsq channel pause" or "tsq topic pause"', 'paused pause'],
  [
    'a start is a position of "tsq channel create" or "tsq channel seek", and the key from in a topology file',
    'auto_offset_reset deliver_policy offset start',
  ],
]

function keyOf(name: string): string {
  return name
    .toLowerCase()
    .replace(/^x[-_]/, '')
    .replace(/[^a-z]/g, '')
    .replace(/(?:ms|(?:in)?seconds|secs|minutes|hours|days)$/, '')
}

/** For the name of an unknown setting, if another tool has it. */
export function adviceOnName(name: string): string | undefined {
  const key = keyOf(name)
  return FOREIGN_NAMES.find(([, names]) => names.split(' ').some((one) => keyOf(one) === key))?.[0]
}

/** For the end of an error about an invalid value. Empty if there is no advice. */
export function adviceOnValue(name: string, allowed: string, raw: unknown): string {
  const text = typeof raw === 'string' || typeof raw === 'number' ? String(raw).trim() : ''
  if (name === 'retry') {
    if (/^\d{1,2}$/.test(text))
      return ` (it is the delay between attempts; for ${text} retries, write max_attempts=${Number(text) + 1})`
    return /^\d+[a-z]+$/.test(text) ? ` (for a fixed delay, write ${text}..${text})` : ''
  }
  if (/^(?:-1|forever|unlimited|infinite|infinity|inf)$/i.test(text)) {
    if (name === 'retain_for' || name === 'keep_finished') return ' (for the longest, write 3650d)'
    if (name === 'ttl') return ' (for no expiry, unset it)'
  }
  const isField = /^[a-z_][\w.]*$/i.test(text) && !/^(?:true|yes|on|none)$/i.test(text)
  return isField && allowed.includes('json:/path,')
    ? ` (for a field of the body, write json:/${text.replaceAll('.', '/')})`
    : ''
}

/** What `false` does in the settings where it reads like the opposite. */
const EFFECTS_OF_FALSE = new Map([
  [
    'retry',
    'a failed message is still retried, only without a backoff. Write max_attempts=1 for no retries, or retry=off for no backoff',
  ],
  [
    'max_attempts',
    'a failed message is retried without limit. Write 1 for no retries, or 0 for no limit',
  ],
  ['max_dead', 'every dead letter is kept. Write none to keep none, or 0 for no limit'],
  [
    'keep_dead_for',
    'dead letters are kept without limit. Write max_dead=none to keep none, or 0 for no limit',
  ],
  [
    'max_run_time',
    "the limit is then nsqd's --max-msg-timeout. Write a duration for another limit, or 0 for that one",
  ],
  [
    'max_delay',
    "the limit is then that of nsqd's flags. Write a duration for another limit, or 0 for that one",
  ],
])

/** A warning for `false` or `no`, which are valid spellings of `off`. */
export function warningOnFalse(name: string, raw: unknown): string | undefined {
  const effect = EFFECTS_OF_FALSE.get(name)
  const text = typeof raw === 'string' || typeof raw === 'boolean' ? String(raw).trim() : ''
  return effect && /^(?:false|no)$/i.test(text) ? `${name}=${text}: ${effect}` : undefined
}
