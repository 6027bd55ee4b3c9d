import type { Mutant } from './mutant.ts'

const CLUSTER = 'cluster/dist/src/partitions'

const caughtBy =
  (test: string) =>
  (name: string, file: string, text: string, replacement: string): Mutant => ({
    name: `handover: ${name}`,
    file: `${CLUSTER}/${file}.js`,
    text,
    replacement,
    caughtBy: `packages/nsqd/test/cluster/${test}.full.test.ts`,
  })
const plain = caughtBy('leases/plain-consumers')
const repeats = caughtBy('shards/repeats')
const workers = caughtBy('leases/workers')
const simulation = caughtBy('simulation/leases/leases')

/** At least one for each rule of docs/dev/failover.md#the-handover-of-a-shard, and for the simulation's checks of repeats and pauses. */
export const HANDOVER_MUTANTS: readonly Mutant[] = [
  repeats(
    'gives the last checkpoints up as soon as a shutdown does',
    'shards/moves',
    '? quorumTimeoutMs : MAX_STOP_MS',
    '? MAX_STOP_MS : MAX_STOP_MS',
  ),
  workers(
    'asks no node about an unknown id prefix',
    'leases/lease-calls',
    'shard === undefined || (',
    '(',
  ),
  {
    name: 'handover: confirms a response that a failover would undo',
    file: 'cluster/dist/src/partitions/leases/serve-call.js',
    text: 'call.action, listed, confirmation)',
    replacement: 'call.action, listed)',
    caughtBy: 'packages/nsqd/test/cluster/leases/confirmed-responses.full.test.ts',
  },
  {
    name: 'handover: confirms a response before the stream has its checkpoint',
    file: 'broker/dist/src/part/response-save.js',
    text: '() => ended(true), () => ended(false)',
    replacement: '(ended(true), () => {}), () => {}',
    caughtBy: 'packages/nsqd/test/cluster/leases/confirmed-responses.full.test.ts',
  },
  plain('does not repeat a call', 'leases/lease-calls', 'left.length === 0 ||', 'true ||'),
  workers(
    'confirms a response that no leader has answered',
    'leases/remote-leases',
    "verdicts.get(lease) ?? 'elsewhere'",
    "verdicts.get(lease) ?? 'done'",
  ),
  workers(
    'does not pass a reclaim on',
    'leases/remote-leases',
    'holder.connection > 1 &&',
    'false &&',
  ),
  workers(
    "does not pass a worker's disconnect on",
    'leases/remote-leases',
    '!this.#hasHeld ||',
    'true ||',
  ),
  workers(
    "starts a worker's grace when its node stops",
    'leases/remote-leases',
    ' || broker.isStopping || topic.own.isStopping',
    '',
  ),
  workers(
    'frees the RDY of leases that have moved',
    'leases/holders',
    'of channel.leases.leasedTo(proxy)',
    'of []',
  ),
  workers(
    'counts a lease twice once its shard has come to this node',
    'leases/holders',
    'leases.forgetLocal()',
    '',
  ),
  workers(
    'stops counting a lease whose reclaim has not reached its shard',
    'leases/remote-leases',
    'isListed && this.#openRenewals > 0',
    'false',
  ),
  plain(
    'stops the last node without waiting for plain handlers',
    'shards/moves',
    "AWAITED_LEASES = 'of plain consumers'",
    "AWAITED_LEASES = 'none'",
  ),
  plain(
    'drops the responses that reach the former leader',
    'remote/served-watch',
    'this.former?.apply(record);',
    '',
  ),
  plain(
    'leaves the former leader as the holder for a relay',
    'remote/served-watch',
    'relay !== undefined',
    'false',
  ),
  plain(
    "stops without waiting for a relay's responses",
    'remote/remote-delivery',
    'count += former?.count ?? 0',
    '',
  ),
  plain(
    'does not pass a TOUCH on',
    'leases/moved-messages',
    'void this.#renew(sequence);',
    'this.#renewing.delete(sequence);',
  ),
  simulation(
    'redelivers the messages of plain consumers',
    'shards/shard-leader',
    'beforeCheckpoint?.(',
    'void (',
  ),
  simulation(
    'waits for handlers although the successor is ready',
    'shards/moves',
    'if (!isReady) {',
    'if (!isReady || this.#stop !== undefined) {',
  ),
]
