import type { Mutant } from './mutant.ts'

const caughtBy =
  (test: string) =>
  (name: string, file: string, text: string, replacement: string): Mutant => ({
    name: `failover: ${name}`,
    file: `cluster/dist/src/${file}`,
    text,
    replacement,
    caughtBy: `packages/nsqd/test/cluster/${test}.full.test.ts`,
  })
const natsFaults = caughtBy('faults/nats-faults')
const failover = caughtBy('faults/failover')
const vacancies = caughtBy('shards/vacancies')
const standby = caughtBy('shards/standby')

/** Those that make a recovery slower than the manual says, then one for each rule of docs/dev/failover.md#the-rules-of-a-failover. */
export const FAILOVER_MUTANTS: readonly Mutant[] = [
  natsFaults(
    'retries a record only every three seconds',
    'detection/times.js',
    'const WRITE_RETRY_MS = 1_000;',
    'const WRITE_RETRY_MS = 3_000;',
  ),
  natsFaults(
    'refuses publishes two seconds after the quorum timeout',
    'replication/stream/writer.js',
    'waitedMs < this.quorumTimeoutMs',
    'waitedMs < this.quorumTimeoutMs + 2_000',
  ),
  failover(
    'waits for a killed leader as long as for a frozen one',
    'detection/times.js',
    'disconnected: MANDATE_MS,',
    'disconnected: 6_000,',
  ),
  failover(
    'believes the announcement of a dead leader for too long',
    'detection/times.js',
    'const MISSED_LIMIT = 3;',
    'const MISSED_LIMIT = 8;',
  ),
  failover(
    'leaves a released shard to the polls instead of handing it over',
    'partitions/shards/handover.js',
    'if (successor === undefined || !led.isReleased)',
    'if (true)',
  ),
  failover(
    'restarts the wait after an election',
    'partitions/shards/failover/stream-watch.js',
    'if (hadGap)',
    'if (hadGap) this.noteLife(nowMs); if (hadGap)',
  ),
  vacancies(
    'waits for the listing of all streams',
    'partitions/shards/failover/vacancies.js',
    'if (this.#cancelProbe === undefined)',
    'if (false)',
  ),
  vacancies(
    'deposes a leader that is moving to another NATS server',
    'detection/times.js',
    'connected: 6_000,',
    'connected: 4_000,',
  ),
  vacancies(
    'deposes a leader that is the last to come back from an outage',
    'detection/times.js',
    'const CUT_OFF_MS = 4_500;',
    'const CUT_OFF_MS = Infinity;',
  ),
  standby(
    'hands over to another node than the standby',
    'partitions/shards/placement.js',
    'assigned.set(shard, standby.id)',
    'assigned.set(shard, nodes.find((node) => node !== standby && node.isAvailable)?.id)',
  ),
  vacancies(
    'delivers during the former lease',
    'partitions/shards/shard-leader.js',
    'this.#mandate.isHeld && this.#mandate.hasFormerEnded',
    'this.#mandate.isHeld',
  ),
  vacancies(
    'releases a shard during the former lease',
    'partitions/shards/shard-leader.js',
    'await this.#mandate.whenFormerEnded();',
    ';',
  ),
  vacancies(
    'confirms a change during the former lease',
    'partitions/shards/leader/catalog-updates.js',
    "throw new NotDelivered('its former leader may still deliver');",
    ';',
  ),
  standby(
    'uses a copy with records that the stream no longer has',
    'partitions/shards/standby/read-ahead.js',
    'if (!isCurrent)',
    'if (false)',
  ),
  standby(
    'uses a copy that lacks a file',
    'replication/term/stream-restore.js',
    'log.checkFiles()',
    'void log',
  ),
  standby(
    'deletes more of a copy than the leader has purged',
    'partitions/shards/standby/standbys.js',
    'purged: led.purgedRecord',
    'purged: led.lastRecord - 1',
  ),
  standby(
    'keeps what the leader has purged',
    'partitions/shards/local-copy.js',
    'log.keepOnly(streamIndex.messagesOf(epoch))',
    'void epoch',
  ),
  standby(
    'lets a copy fill the disk',
    'partitions/shards/standby/read-ahead.js',
    'share: 0.2',
    'share: 0',
  ),
  {
    ...standby('skips the damage in a copy', '', 'this.leadership?.onDamage.bind(', 'void ('),
    file: 'broker/dist/src/topic/part.js',
  },
  standby(
    'keeps a copy on a full disk',
    'partitions/shards/shards.js',
    'this.#readAhead.giveWay(0) || makeRoom()',
    'makeRoom()',
  ),
  standby(
    'uses the copy of a term that NATS has forgotten',
    'partitions/shards/standby/read-ahead.js',
    '(copy?.follows?.writer ?? copy?.succeeds ?? writer) === writer',
    'true',
  ),
  {
    ...standby(
      'forgets the ids of the last records',
      '',
      'from = prepared.endSequence',
      'from = Infinity',
    ),
    file: 'broker/dist/src/publishing/intake.js',
  },
]
