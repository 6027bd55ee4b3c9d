// The order of a queue's calls, its declaration, and the options of jobs.

import type { Mutant } from './mutant.ts'

const SIMULATION = 'packages/tsq/test/simulation/queue/simulation.full.test.ts'
const CALLS = 'packages/tsq/test/queue/queue.full.test.ts'
const CONTROLS = 'packages/tsq/test/queue/control.full.test.ts'
const PRODUCERS = 'packages/queue/test/shared-producers.test.ts'
const PRIORITIES = 'packages/broker/test/channel/order/priorities.test.ts'

function mutant(
  name: string,
  file: string,
  text: string,
  replacement: string,
  caughtBy = SIMULATION,
): Mutant {
  return { name: `queue: ${name}`, file: `${file}.js`, text, replacement, caughtBy }
}

const QUEUE = 'queue/dist/src/queue'
const CONNECTOR = 'queue/dist/src/connector'
const ORDER = 'queue/dist/src/call-order'

export const QUEUE_MUTANTS: readonly Mutant[] = [
  mutant(
    'lets a request overtake a publish',
    ORDER,
    "kind === 'publish' ? requests : all",
    'requests',
  ),
  mutant(
    'lets a publish overtake a request',
    ORDER,
    "kind === 'publish' ? requests : all",
    "kind === 'publish' ? undefined : all",
  ),
  mutant('lets an add overtake the rows of its id', QUEUE, 'named.length === 0', 'true'),
  mutant('leaves a cancelled job in the outbox', QUEUE, 'row?.isCancelled === false', 'false'),
  mutant(
    'reads the outbox beside an earlier add of the id',
    QUEUE,
    '&& this.#order.has(',
    '&& !String(',
    CALLS,
  ),
  mutant('does not declare a deleted topic again for a request', CONNECTOR, "this.#on('lose')", ''),
  mutant(
    'overwrites a newer declaration when it reconnects',
    CONNECTOR,
    'Object.fromEntries(this.#appliedOn)',
    '{}',
  ),
  mutant(
    'lends one producer to two queues',
    'queue/dist/src/connection/shared-producers',
    'slot.isLent = true',
    '',
    PRODUCERS,
  ),
  mutant(
    'lets a lower version win',
    'nsqd/dist/src/declare/declared-record',
    'highest <= version',
    'true',
  ),
  mutant(
    'lets a version veto what it has not stated',
    'nsqd/dist/src/declare/versions',
    'declared[keyOf(declared, name)]',
    'declared[HIGHEST]',
    CONTROLS,
  ),
  mutant(
    'keeps a hold that an operator has ended for the topic',
    'nsqd/dist/src/http/admin/settings-routes',
    'await endDeclaredHolds(request, topic)',
    '',
    CONTROLS,
  ),
  mutant(
    'delivers before it has ranked the backlog',
    'broker/dist/src/channel/order/key-scheduler',
    'settings.priorities ? Infinity : 0',
    '0',
    PRIORITIES,
  ),
  mutant(
    'keeps a lane in the tier of an earlier priority',
    'broker/dist/src/channel/order/index/ready-tiers',
    'this.#field + TIER) !== priority',
    'this.#field + TIER) < priority',
    PRIORITIES,
  ),
]
