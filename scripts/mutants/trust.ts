import type { Mutant } from './mutant.ts'

const caughtBy =
  (test: string) =>
  (name: string, file: string, text: string, replacement: string): Mutant => ({
    name: `earned trust: ${name}`,
    file: `cluster/dist/src/${file}.js`,
    text,
    replacement,
    caughtBy: `packages/${test}.test.ts`,
  })
const rule = caughtBy('cluster/test/detection/trust')
const nodes = caughtBy('cluster/test/partitions/peers/node-trust')
const pace = caughtBy('cluster/test/partitions/pace')
const choice = caughtBy('cluster/test/replication/nats/server-choice.full')
const leaders = caughtBy('cluster/test/replication/nats/slow-leaders')
const rotation = caughtBy('cluster/test/replication/nats/servers/leader-rotation')
const slow = caughtBy('nsqd/test/cluster/faults/slow-machine.full')
const flapping = caughtBy('nsqd/test/cluster/faults/flapping-machine.full')

const TRUST = 'detection/trust'
const NODES = 'partitions/peers/node-trust'
const PLACEMENT = 'partitions/shards/placement'
const CHOICE = 'replication/nats/servers/server-choice'
const LEADERS = 'replication/nats/slow-leaders'
const ROTATION = 'replication/nats/servers/leader-rotation'

/** One for each rule of docs/dev/failover.md#probation and docs/dev/failover.md#rotating-the-nats-leaders. */
export const TRUST_MUTANTS: readonly Mutant[] = [
  rule('waits no longer after a relapse', TRUST, '** (count - 1)', '** 0'),
  rule('counts one failure many times', TRUST, 'sinceMs - last.lastMs', 'nowMs - last.lastMs'),
  rule('takes packet loss for a single failure', TRUST, 'isDelayedAgain &&', 'false &&'),
  rule('never forgets', TRUST, '>= FORGIVEN_MS', '>= Infinity'),
  nodes('gathers everything on one machine', TRUST, ')).length >= 2', ')).length >= 1'),
  nodes('believes a single node', NODES, 'judges.every(', 'judges.some('),
  nodes('forgets at the restart of another node', NODES, 'judge.upMs < mildest.healthyMs', 'false'),
  nodes('blames a node for a rolling restart', NODES, 'isAvailable || isFailing', 'true'),
  nodes('blames the others for its own dropout', NODES, 'if (canJudge)', 'if (true)'),
  nodes('blames a replaced machine', NODES, 'status.isNew === true', 'false'),
  nodes('gives shards back at once', PLACEMENT, ' && isTrusted(node)', ''),
  nodes('leaves a shard without a successor', PLACEMENT, 'steady.length > 0', 'true'),
  pace(
    'blames a node while no other answers',
    'partitions/peers/pace',
    ' && haveOthersAnswered',
    '',
  ),
  choice('stays on a server that keeps failing', CHOICE, 'used.server === avoided', 'false'),
  choice(
    'tries the failing server when writes stall',
    CHOICE,
    ' && other.server !== this.#avoided',
    '',
  ),
  choice(
    'leaves a healthy server for the fault of another',
    CHOICE,
    'healthyMs < RECONNECT_MS',
    'false',
  ),
  choice('blames a server for an announced restart', CHOICE, 'if (!isRestarting)', 'if (true)'),
  choice(
    'blames one of several lost servers',
    CHOICE,
    'failing.length !== 1',
    'failing.length === 0',
  ),
  leaders(
    'keeps a NATS leader that keeps failing',
    LEADERS,
    'return this.#shouldVacate(state, nowMs)',
    'return false',
  ),
  leaders('turns a short stall into an election', LEADERS, ' && wasSilent', ''),
  leaders(
    'waits for a relapse under packet loss',
    LEADERS,
    'if (state.beganOnProbation)',
    'if (false)',
  ),
  pace('misses lost packets', 'partitions/peers/pace', 'tookMs + RESENT_PING_MS', 'Infinity'),
  pace('takes silence for recovery', 'partitions/peers/pace', 'cannotTell ?', 'false ?'),
  leaders('asks a NATS leader that has just woken up', LEADERS, 'if (endsStall)', 'if (false)'),
  leaders('blames a NATS leader for its follower', LEADERS, '< nowMs - startMs', '< 0'),
  leaders('hands over to any NATS server', LEADERS, 'failures(name) === fewest', 'true'),
  leaders('hands all streams to one server', LEADERS, 'state.turn++ % best.length', '0'),
  choice('moves to a server whose beacons are late', CHOICE, ' && !other.beacons.hasDelays', ''),
  choice('blames a server for one of its routes', CHOICE, 'others.every(hasStalled)', 'true'),
  choice('rotates for ever after a crash', TRUST, '!this.keepsStalling(name, nowMs)', 'false'),
  leaders(
    'hands over to a server that stalls',
    LEADERS,
    '!this.trust.keepsStalling(name, nowMs)',
    'true',
  ),
  rotation('rotates between slow servers', ROTATION, 'tookMs >= SLOW_WRITE_MS', 'false'),
  rotation('loses a turn to an outdated listing', ROTATION, 'if (!hasSteppedDown)', 'if (false)'),
  slow(
    'blames a consumer that it turns away',
    'partitions/remote/relay',
    'consumer.holder === undefined',
    'false',
  ),
  flapping(
    'succeeds itself after a stall',
    'partitions/shards/failover/vacancies',
    ' && id !== stalled',
    '',
  ),
  flapping(
    'keeps its shards through short dropouts',
    'partitions/shards/moves',
    'shouldHandOver(self, others)',
    'false',
  ),
  flapping(
    'chooses a standby that keeps failing',
    'partitions/shards/standby/standbys',
    'steadiest(willing, this.#peers.all)',
    'willing',
  ),
]
