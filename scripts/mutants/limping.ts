import type { Mutant } from './mutant.ts'

const caughtBy =
  (test: string) =>
  (name: string, file: string, text: string, replacement: string): Mutant => ({
    name: `limping: ${name}`,
    file,
    text,
    replacement,
    caughtBy: `packages/${test}.test.ts`,
  })
const choice = caughtBy('cluster/test/replication/nats/server-choice.full')
const hungLeader = caughtBy('cluster/test/replication/term/hung-leader')
const listing = caughtBy('cluster/test/replication/nats/jetstream')
const monitor = caughtBy('cluster/test/replication/nats/monitor')
const reach = caughtBy('cluster/test/partitions/reach')
const pace = caughtBy('cluster/test/partitions/pace')
const forwarder = caughtBy('cluster/test/partitions/forwarding/forwarder')
const slow = caughtBy('nsqd/test/cluster/faults/slow-machine.full')
const detours = caughtBy('client/test/producer/pool-detours')
const formerSettings = caughtBy('broker/test/settings/former-settings')
const lookups = caughtBy('daemon/test/net/host-lookup')
const unreadable = caughtBy('nsqd/test/cluster/simulation/limping/unreadable-streams.full')

const REPLICATION = 'cluster/dist/src/replication'
const TIMES = 'cluster/dist/src/detection/times.js'
const BEACONS = `${REPLICATION}/nats/servers/beacons.js`
const CHOICE = `${REPLICATION}/nats/servers/server-choice.js`
const PARTITIONS = 'cluster/dist/src/partitions'
const REACH = `${PARTITIONS}/reach.js`
const PACE = `${PARTITIONS}/peers/pace.js`
const APPENDER = `${REPLICATION}/stream/fenced-appender.js`
const CATALOG = 'cluster/dist/src/partitions/catalog/catalog.js'
const VACANCIES = 'cluster/dist/src/partitions/shards/failover/vacancies.js'
const LOOKUPS = 'daemon/dist/src/net/host-lookup.js'

/** One for each rule of docs/dev/failover.md#a-machine-that-half-works. */
export const LIMPING_MUTANTS: readonly Mutant[] = [
  forwarder(
    'waits for a stalled leader that has been replaced',
    `${PARTITIONS}/forwarding/forwarder.js`,
    'led?.isStalled !== true',
    'true',
  ),
  choice(
    'stays on a server that reaches fewer others',
    TIMES,
    'const BETTER_TICKS = 4;',
    'const BETTER_TICKS = 1e9;',
  ),
  choice('moves to a server that is only as good', CHOICE, 'gain <= 0', 'gain < 0'),
  choice(
    'leaves for a worse server when writes stall',
    CHOICE,
    ' && other.beacons.reach >= used.beacons.reach',
    '',
  ),
  choice(
    'counts a route that works in one direction',
    BEACONS,
    ' && beacon.hears.includes(this.#server)',
    '',
  ),
  choice('counts a slow route', BEACONS, 'isQuick && ', ''),
  choice('stays on a starved server', BEACONS, '!isLate && !heard.wasLate', '!isLate'),
  choice(
    'blames the routes for a slow connection',
    BEACONS,
    'delayMs - this.#ownDelayMs',
    'delayMs',
  ),
  choice('sends no large beacons', BEACONS, 'repeat(2_048)', 'repeat(1)'),
  choice(
    'counts each queued beacon as a round',
    BEACONS,
    'nowMs - this.#roundMs < MIN_ROUND_MS',
    'false',
  ),
  unreadable(
    "claims a shard only after its stream's leader has answered",
    VACANCIES,
    'void this.#readReplicas(shard, watched);',
    ';',
  ),
  unreadable(
    'keeps claiming a shard whose leader is heard again',
    VACANCIES,
    'watched.withdrawal.abort();',
    '',
  ),
  unreadable(
    'never writes a catalog that cannot be read',
    CATALOG,
    'const UNREADABLE_MS = 9_000;',
    'const UNREADABLE_MS = 1e9;',
  ),
  hungLeader(
    "trusts a lagging replica's owner record",
    `${REPLICATION}/term/replica-end.js`,
    "record?.term !== owner.term || record.writer.toString('hex') !== owner.writer",
    'false',
  ),
  hungLeader(
    'waits a second after a conflict that no record explains',
    APPENDER,
    "hasResponse ? 'unexplained' : 'unknown'",
    "'unknown'",
  ),
  hungLeader(
    'repeats a change that a former leader has rejected',
    CATALOG,
    'tried.size > 0',
    'false',
  ),
  hungLeader('leaves a slow NATS leader in office', APPENDER, "outcome === 'silent'", 'false'),
  hungLeader(
    'takes a rejection by a slow NATS leader for a sign of health',
    APPENDER,
    'hasResponse || hasTimedOut',
    'hasTimedOut',
  ),
  hungLeader('deposes a NATS leader that has just been elected', APPENDER, 'hasLeader && ', ''),
  reach(
    'sends clients to a node that lacks other shards',
    REACH,
    'own.lacking.includes(shard)',
    'true',
  ),
  reach(
    'takes clients back before its own stream works',
    REACH,
    'this.isCutOff && !hasQuorum',
    'false',
  ),
  reach('takes a closed HTTP port for a cut', REACH, 'path.isOpen && !this', '!this'),
  reach(
    'takes a node that NATS still hears for lost',
    REACH,
    ' && !this.#context.isHeard(id) ?',
    ' ?',
  ),
  pace('steps aside for one slow link', PACE, 'judges.every(', 'judges.some('),
  pace('steps aside while all nodes are slow', PACE, ' && !names(other, one.id)', ''),
  pace(
    'blames a node for a pause',
    PACE,
    'isLate && clock.now() - pinged.heardMs < PAUSED_MS',
    'isLate',
  ),
  slow(
    'waits for a slow leader to release its shard',
    `${PARTITIONS}/coordinator/coordinator.js`,
    'this.pace?.isOverdue(id) === true',
    'false',
  ),
  slow(
    'leaves fetched messages with a slow node',
    PACE,
    'pinged.slowTicks === GRACE_TICKS + 1',
    'false',
  ),
  slow(
    'keeps its shards on a slow machine',
    `${PARTITIONS}/coordinator/coordinator.js`,
    'this.pace?.leavesShards === true',
    'false',
  ),
  slow(
    'takes every response of the successor for a backlog',
    `${PARTITIONS}/shards/handover.js`,
    'json.tryParse(PREPARED, body)?.readMs',
    'READ_MS',
  ),
  slow(
    'counts a shard without a lease as reached',
    `${PARTITIONS}/remote/remote-delivery.js`,
    ' || leader.isStalled === true',
    '',
  ),
  detours(
    'moves the key of an unpartitioned topic off a draining node',
    'client/dist/src/producer/pool-detours.js',
    'topic: undefined, movesKeys: false',
    'topic: undefined, movesKeys: true',
  ),
  formerSettings(
    'replaces the settings of deleted topics unread',
    'broker/dist/src/settings/former-settings.js',
    'this.#load();\n            const topics',
    'const topics',
  ),
  caughtBy('cluster/test/replication/nats/slow-leaders')(
    'deposes NATS leaders for its own slowness',
    `${REPLICATION}/nats/slow-leaders.js`,
    'isSlow && isOvertaken &&',
    'isSlow &&',
  ),
  listing(
    'shuffles the NATS leaders after a pause of all servers',
    TIMES,
    'const OTHERS_WORK_MS = 2_000;',
    'const OTHERS_WORK_MS = 1e9;',
  ),
  listing(
    'leaves a slow NATS leader in office if it leads every stream',
    `${REPLICATION}/nats/slow-leaders.js`,
    'return leader !== undefined &&',
    'return false &&',
  ),
  listing(
    'trusts the listing of a replica without a leader',
    `${REPLICATION}/nats/stream-list.js`,
    'cluster && !cluster.leader',
    'false',
  ),
  lookups('looks up failing names side by side', LOOKUPS, 'this.#failing.then(run)', 'run()'),
  lookups(
    'starts a lookup for each caller',
    LOOKUPS,
    'running = this.#running.get(key) ?? ',
    'running = ',
  ),
  lookups(
    'waits for a slow lookup of a known name',
    LOOKUPS,
    'if (last === undefined)',
    'if (true)',
  ),
  monitor(
    'takes the configuration from /varz alone',
    `${REPLICATION}/nats/health/monitor.js`,
    'jsz.disabled === true ? undefined : jsz.config',
    'undefined',
  ),
]
