// The rules of a client that holds leases.

import type { Mutant } from './mutant.ts'

const SIMULATION = 'packages/tsq/test/simulation/leases/simulation.full.test.ts'
const RARE = 'packages/tsq/test/simulation/leases/rare-seeds.full.test.ts'
const STAGED = 'packages/client/test/consumer/holder.full.test.ts'
const RUN_LIMIT = 'packages/tsq/test/queue/run-limit.full.test.ts'

function mutant(
  name: string,
  module: string,
  text: string,
  replacement: string,
  caughtBy = SIMULATION,
): Mutant {
  const file = `client/dist/src/consumer/${module}.js`
  return { name: `holder: ${name}`, file, text, replacement, caughtBy }
}

const HOLDER = 'leases/holder'

export const HOLDER_MUTANTS: readonly Mutant[] = [
  mutant(
    'does not ask nsqd about a job that it has read late',
    HOLDER,
    'lease.mayHaveReachedLimit(nowMs)',
    'false',
    STAGED,
  ),
  mutant(
    'keeps the slot of a job that it has read late',
    'handling/run-limit',
    'hasReachedLimit === true',
    'hasReachedLimit === 0',
    RARE,
  ),
  mutant(
    'lets a job wait for most of its run time',
    'subscription',
    'this.#maxWaitWithin(Number(value))',
    'this.maxWaitMs',
    RUN_LIMIT,
  ),
  mutant(
    'calls a message timed out while its lease holds',
    'message',
    'this.heldLease?.expiryMs(nowMs)',
    'undefined',
    STAGED,
  ),
  mutant(
    'forgets why it has given a message back',
    HOLDER,
    'message.watcher.signal.reason',
    'undefined',
    STAGED,
  ),
  {
    name: 'holder: nsqd drops a blocked worker before its leases expire',
    file: 'nsqd/dist/src/session/heartbeat.js',
    text: '2 * interval + leasePeriodMs',
    replacement: '2 * interval',
    caughtBy: SIMULATION,
  },
  mutant(
    'an idle plain connection sends nothing before its handler blocks',
    'subscription',
    'this.#connection.keepAlive()',
    'void 0',
  ),
  mutant('never renews', HOLDER, 'hasLeases ||', ''),
  mutant('ignores that a lease is lost', HOLDER, "why === 'elsewhere' || lease?", 'true || lease?'),
  mutant(
    'does not repeat its responses',
    HOLDER,
    'link.connection.sendResponse(lease)',
    'void lease',
  ),
  mutant(
    'forgets the responses that a lost connection has not confirmed',
    HOLDER,
    '[...(link.renewal?.responses ?? []), ...link.responses]',
    '[]',
  ),
  mutant(
    'omits its running jobs from a reclaim',
    HOLDER,
    '(one) => one.belongsOn(link)',
    '(one) => one.home === link',
  ),
  mutant('reconnects as another holder', HOLDER, 'this.#ids.get(address) ?? new', 'new'),
  mutant('has no clock of its own', HOLDER, 'this.#checkTime(lease, nowMs)', 'void lease'),
  mutant(
    'counts on a whole period after a lost connection',
    'leases/link',
    'this.isOpen || this.isSilent',
    'true',
  ),
  mutant('gives up on a slow restart', 'subscription', 'link.isDown = true', 'void link'),
  mutant('keeps a silent connection', HOLDER, 'this.#checkReply(link);', ''),
  mutant(
    'waits for a silent node',
    HOLDER,
    'holderId.isShared && hasLasted',
    'false && hasLasted',
    STAGED,
  ),
  mutant(
    'starts a job that has waited out a pause',
    HOLDER,
    'pausedMs < link.periodMs / 2',
    'true',
    STAGED,
  ),
  mutant(
    "drops the message of a loop's body, so that close() does not wait for it",
    HOLDER,
    '!this.#events.isInLoopBody(message)',
    'true',
    STAGED,
  ),
  mutant(
    'does not reconnect while it closes',
    'nodes',
    "need === 'none' && !this.#isWanted(node)",
    '!this.#isWanted(node)',
  ),
  mutant(
    'finishes a job whose signal has aborted',
    'subscription',
    "this.#sendReq(message, 0, false, 'interrupted')",
    'lease.respond(undefined)',
    RUN_LIMIT,
  ),
  mutant(
    'does not blame a blocked event loop',
    HOLDER,
    'blockedMs < Math.min(periodMs, maxRunMs) / 2',
    'true',
  ),
  mutant(
    'takes a refused response for a confirmed one',
    HOLDER,
    "if (why === 'elsewhere') {",
    'if (false) {',
    STAGED,
  ),
  mutant(
    'forgets which connections may have a lease',
    'leases/lease',
    '(this.claims?.get(holderId) ?? Infinity) < link.number',
    'false',
    STAGED,
  ),
  mutant(
    'shows a lease to an independent nsqd',
    'leases/lease',
    '!holderId.isShared || !home.holderId.isShared',
    'false',
    STAGED,
  ),
  mutant(
    'keeps the slot of an abandoned run',
    'handling/handlers',
    'this.#slots.splice(this.#slots.indexOf(slot), 1)',
    '',
    RUN_LIMIT,
  ),
  mutant(
    'abandons any number of runs',
    'consumer',
    'this.#subscriptions.setSuspended(isFull)',
    '',
    RUN_LIMIT,
  ),
]
