import type { Mutant } from './mutant.ts'

const REMOTE = 'cluster/dist/src/partitions/remote'
const BROKER = 'broker/dist/src'

const caughtBy =
  (test: string) =>
  (name: string, file: string, text: string, replacement: string): Mutant => ({
    name: `remote delivery: ${name}`,
    file,
    text,
    replacement,
    caughtBy: `packages/nsqd/test/cluster/${test}.test.ts`,
  })
const delivery = caughtBy('remote/delivery.full')
const faults = caughtBy('remote/faults.full')
const uneven = caughtBy('remote/uneven-consumers.full')
const earlier = caughtBy('remote/earlier-logs.full')
const earlierSimulation = caughtBy('simulation/earlier/earlier.full')
const simulation = caughtBy('simulation/simulation.full')

/** At least one for each rule of docs/dev/partitions.md#remote-delivery, and one for each of the simulation's checks: order, RDY and progress. */
export const REMOTE_DELIVERY_MUTANTS: readonly Mutant[] = [
  simulation(
    'releases a key while its handler runs',
    `${REMOTE}/remote-subscriber.js`,
    'if (++seen > count)',
    'if (++seen > count || fetch % 5 === 0)',
  ),
  simulation(
    'does not count fetched messages against RDY',
    `${REMOTE}/subscription.js`,
    'this.#subscriber.inFlightElsewhere += this.#ids.size - this.inFlight;',
    '',
  ),
  simulation(
    'keeps the RDY that an empty fetch reserved',
    `${REMOTE}/subscription.js`,
    'this.#reserve(-this.#open.count);',
    'this.#reserve(-count);',
  ),
  earlierSimulation(
    'does not announce the earlier messages of its own log',
    `${REMOTE}/earlier-logs.js`,
    'isHere ? [OWN] : undefined',
    'undefined',
  ),
  earlier(
    'offers earlier messages only once a second',
    `${BROKER}/channel/channel.js`,
    ' && this.own.remoteConsumers === undefined',
    '',
  ),
  delivery(
    'offers what its own consumer would take',
    `${REMOTE}/offers.js`,
    'this.log.channel.subscribers.some(isReady)',
    'false',
  ),
  delivery(
    'waits for its own consumer that hangs',
    `${REMOTE}/offers.js`,
    'this.#waitedTicks += 1;',
    ';',
  ),
  uneven(
    'leaves a slow consumer without help',
    `${REMOTE}/offers.js`,
    'this.#behindTicks + 1',
    '0',
  ),
  uneven('offers its backlog to busy nodes', `${REMOTE}/offers.js`, '&& summary.hasRoom', ''),
  delivery(
    'takes no turns',
    `${REMOTE}/remote-partition.js`,
    'return ready.length > 0;',
    'return false;',
  ),
  delivery(
    'does not pass on TOUCH',
    `${REMOTE}/served-watch.js`,
    'log.respond(subscriber, payload, 0, TOUCH);',
    '',
  ),
  delivery(
    'ignores the sample rate',
    `${REMOTE}/remote-subscriber.js`,
    '= fetch.sampleRate',
    '= 0',
  ),
  delivery(
    'ignores the frame format',
    `${REMOTE}/remote-subscriber.js`,
    '= fetch.takesHeaders',
    '= false',
  ),
  delivery(
    'fetches a suspect for a busy connection',
    `${REMOTE}/remote-partition.js`,
    'isIdle(subscriber)',
    'true',
  ),
  delivery(
    'delivers other messages beside a suspect',
    `${REMOTE}/subscription.js`,
    'host.deliveredSuspect(subscriber);',
    ';',
  ),
  delivery(
    'deletes an ephemeral channel that is watched',
    `${BROKER}/channel/channel.js`,
    'log.remoteConsumers !== undefined',
    'false',
  ),
  faults('reserves no RDY', 'nsqd/dist/src/session/session-subscriber.js', ' - this.reserved', ''),
  faults(
    'releases keys when the relay is fenced',
    `${REMOTE}/remote-partition.js`,
    'if (isReopening)',
    'if (false)',
  ),
  faults(
    'overlooks the consumers of a reopened topic',
    `${REMOTE}/offers.js`,
    'this.log.channel.subscribers.some(isReady)',
    '(this.first ??= this.log.channel).subscribers.some(isReady)',
  ),
  faults(
    'ignores a lowered RDY',
    `${REMOTE}/subscription.js`,
    'Math.min(messages.count, room)',
    'messages.count',
  ),
  faults(
    'releases the messages of a silent relay',
    `${REMOTE}/served-watch.js`,
    'if (inFlight === 0)',
    '',
  ),
  faults(
    'delivers an expired fetch',
    `${REMOTE}/subscription.js`,
    'Math.min(open.limitMs, messages.mandateMs)',
    'messages.mandateMs',
  ),
  faults(
    'delivers after the mandate',
    `${REMOTE}/subscription.js`,
    'Math.min(open.limitMs, messages.mandateMs)',
    'open.limitMs',
  ),
  faults(
    'lets every fetch on a slow link expire',
    'cluster/dist/src/partitions/exchange/record-queue.js',
    'ROUND_TRIPS_PER_FETCH = 4',
    'ROUND_TRIPS_PER_FETCH = 0',
  ),
  faults(
    'releases keys for a silence of its own making',
    `${REMOTE}/served-relay.js`,
    'led.mandateLeftMs > 0',
    'true',
  ),
  faults(
    'waits for a frozen leader',
    `${REMOTE}/subscription.js`,
    'broker.alarms.set(this, this.#fetchEndMs());',
    '',
  ),
  faults(
    'counts the fetch against the timeout',
    `${REMOTE}/remote-subscriber.js`,
    'fetch.msgTimeoutMs + FETCH_MS',
    'fetch.msgTimeoutMs',
  ),
  faults(
    'counts an attempt that was not accepted',
    `${REMOTE}/remote-subscriber.js`,
    'this.unconfirmedSinceMs = nowMs;',
    '',
  ),
  faults(
    'shuts down while handlers run',
    `${BROKER}/part/delivery-gate.js`,
    'channel.sources.remoteInFlightCount',
    '0',
  ),
  faults(
    'fetches during a shutdown',
    `${REMOTE}/remote-partition.js`,
    '!topic.own.gate.isOpen(channel.own)',
    'false',
  ),
]
