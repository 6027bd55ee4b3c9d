import type { Mutant } from './mutant.ts'

const caughtBy =
  (test: string) =>
  (name: string, file: string, text: string, replacement: string): Mutant => ({
    name: `failover: ${name}`,
    file: `nsqd/dist/src/${file}`,
    text,
    replacement,
    caughtBy: `packages/nsqd/test/cluster/faults/${test}.full.test.ts`,
  })
const takeover = caughtBy('takeover')
const natsFaults = caughtBy('nats-faults')
const failover = caughtBy('failover')

/** None of these loses a message. Each makes a recovery slower than the manual says. */
export const FAILOVER_MUTANTS: readonly Mutant[] = [
  takeover(
    'adopts a stream one poll late',
    'replication/adoption/adoptions.js',
    'const needed = Math.ceil(',
    'const needed = 1 + Math.ceil(',
  ),
  natsFaults(
    'retries a record only every three seconds',
    'replication/stream/fenced-appender.js',
    'const RETRY_MS = 1_000;',
    'const RETRY_MS = 3_000;',
  ),
  natsFaults(
    'refuses publishes two seconds after the quorum timeout',
    'replication/stream/writer.js',
    'waitedMs < this.#quorumTimeoutMs',
    'waitedMs < this.#quorumTimeoutMs + 2_000',
  ),
  natsFaults(
    'replaces a deleted stream one poll late',
    'replication/primary/primary-stream.js',
    'const DAMAGED_POLLS = 2;',
    'const DAMAGED_POLLS = 3;',
  ),
  failover(
    'claims a silent shard two polls late',
    'cluster/shards/shards.js',
    'silent: 6,',
    'silent: 8,',
  ),
  failover(
    'believes the announcement of a dead leader for too long',
    'cluster/peers/peers.js',
    'const MISSED_LIMIT = 3;',
    'const MISSED_LIMIT = 8;',
  ),
  failover(
    'leaves a released shard to the polls instead of handing it over',
    'cluster/shards/handover.js',
    'if (successor === undefined || !led.isReleased)',
    'if (true)',
  ),
]
