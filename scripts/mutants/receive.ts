import type { Mutant } from './mutant.ts'

const TESTS = 'packages/nsqd/test'
const SIMULATION = `${TESTS}/simulation/receive/receive.full.test.ts`
const CLUSTER_SIMULATION = `${TESTS}/cluster/simulation/receive/receive.full.test.ts`
const CLUSTER = `${TESTS}/cluster/leases/http-consumers.full.test.ts`
const STAGED = `${TESTS}/receive/delivery.full.test.ts`
const ROUTES = `${TESTS}/receive/routes.full.test.ts`
const CONSUMER = 'nsqd/dist/src/receive/consumer.js'
const RESPONSES = 'nsqd/dist/src/receive/responses.js'
const HTTP = 'nsqd/dist/src/http/receive'

function mutant(
  name: string,
  file: string,
  [text, replacement]: readonly [string, string],
  caughtBy: string,
): Mutant {
  return { name: `HTTP consumers: ${name}`, file, text, replacement, caughtBy }
}

/** Bugs in consuming over HTTP. See docs/dev/workers.md#consuming-over-http. */
export const RECEIVE_MUTANTS: readonly Mutant[] = [
  mutant(
    'an unsent response uses an attempt',
    `${HTTP}/receive-route.js`,
    ['replyWith(batch.json, end, giveBack)', 'replyWith(batch.json, end)'],
    SIMULATION,
  ),
  mutant(
    'a request that was given up still takes messages',
    `${HTTP}/receive-route.js`,
    ['socket.destroyed || socket.readableEnded', 'socket.destroyed'],
    STAGED,
  ),
  mutant(
    'a receive does not finish its tokens',
    `${HTTP}/receive-route.js`,
    ['tokens, FINISH,', 'tokens, { renew: {} },'],
    SIMULATION,
  ),
  mutant(
    'a postponement uses an attempt',
    `${HTTP}/token-routes.js`,
    ["how: 'postponed'", "how: 'failed'"],
    SIMULATION,
  ),
  mutant('a response exceeds its max', CONSUMER, ['Math.min(left, wait.room)', 'left'], STAGED),
  mutant(
    'a renewal does not move the end',
    RESPONSES,
    ['applyAction(channel, action,', 'applyAction(channel, action.renew ? {} : action,'],
    SIMULATION,
  ),
  mutant(
    'a response is confirmed before it is saved',
    RESPONSES,
    ['if (saving !== false)', 'if (false)'],
    `${TESTS}/cluster/leases/confirmed-responses.full.test.ts`,
  ),
  mutant('a consumer never leaves', CONSUMER, ['if (this.isWaiting)', 'if (true)'], SIMULATION),
  mutant(
    'a response does not reach the leader',
    RESPONSES,
    ['if (passed.length === 0)', 'if (true)'],
    CLUSTER_SIMULATION,
  ),
  mutant(
    'an unreachable lease is called lost',
    RESPONSES,
    [
      "this.#outcomeUnclaimed(origin, lease) : 'unavailable'",
      "this.#outcomeUnclaimed(origin, lease) : 'lost'",
    ],
    CLUSTER,
  ),
  mutant(
    'the token of a deleted channel is repeated for ever',
    RESPONSES,
    ['wasWhole && this.#isClusterWhole', 'false'],
    CLUSTER,
  ),
  mutant(
    'a busy worker keeps the leader from offering messages',
    CONSUMER,
    ['this.wanted === 0 ? 0 :', ''],
    CLUSTER,
  ),
  mutant('local partitions starve the others', CONSUMER, ['needed <= 0', 'true'], CLUSTER),
  mutant(
    'a suspect stops all workers',
    'broker/dist/src/channel/consumers/subscriber.js',
    [' || subscriber.holder?.graceMs === Infinity', ''],
    STAGED,
  ),
  mutant(
    "another node's token is called lost",
    RESPONSES,
    ['origin.node !== this.#host.address()', 'false'],
    ROUTES,
  ),
  mutant(
    'a token needs no permission',
    `${HTTP}/token-routes.js`,
    ['checkPermitted(host, request, origin);', ''],
    ROUTES,
  ),
  mutant(
    'a failed write counts as sent',
    'daemon/dist/src/http/server/responder.js',
    ['socket.destroyed || socket.errored !== null', 'false'],
    ROUTES,
  ),
]
