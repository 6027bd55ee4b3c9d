import type { Mutant } from './mutant.ts'

function mutantsCaughtBy(caughtBy: string) {
  return (name: string, file: string, text: string, replacement: string): Mutant => {
    return { name: `commands: ${name}`, file, text, replacement, caughtBy }
  }
}

const stalled = mutantsCaughtBy('packages/nsqd/test/flow/stalls.full.test.ts')
const compared = mutantsCaughtBy('packages/nsqd/test/flow/settings.test.ts')
const repaired = mutantsCaughtBy('packages/tsq/test/matrix/repairs.full.test.ts')
const permitted = mutantsCaughtBy('packages/tsq/test/permissions/nsqd.full.test.ts')
const generated = mutantsCaughtBy('packages/tsq/test/cluster/tombstones.full.test.ts')

/** One for each rule that makes status and the commands cover the whole cluster, and for permissions. */
export const COMMAND_MUTANTS: readonly Mutant[] = [
  stalled(
    'takes a dead letter for progress',
    'nsqd/dist/src/flow/failure-streak.js',
    'if (more.finished > more.givenUp)',
    'if (more.finished + more.dead > more.givenUp)',
  ),
  compared(
    'merges the nodes without comparing them',
    'admin/dist/src/findings/differences.js',
    'if (nodes.length < 2)',
    'if (true)',
  ),
  repaired(
    'does not name a node that it has missed',
    'admin/dist/src/api/departed.js',
    'ages.set(one.node, one.age_ms);',
    ';',
  ),
  repaired(
    'names a node that has drained',
    'nsqd/dist/src/nsqd.js',
    'await this.#discovery.announceDrained();',
    ';',
  ),
  repaired(
    'drains a node without moving its schedules',
    'admin/dist/src/api/operations/drain.js',
    'await moveSchedule(operation, schedule, node, twin ?? to, twin !== undefined);',
    '',
  ),
  permitted(
    "shows a publisher the handlers' errors",
    'nsqd/dist/src/http/jobs/by-id.js',
    'grant ? visibleTo(grant, call, answer) : answer',
    'answer',
  ),
  generated(
    'generates a cluster in which anyone can tombstone',
    'tsq/dist/src/cluster/configs.js',
    'http_auth_tombstones = true',
    'http_auth_tombstones = false',
  ),
  generated(
    "relays a tombstone without the cluster's authority",
    'nsqd/dist/src/discovery.js',
    '() => relayTlsOf(tls)',
    '() => undefined',
  ),
]
