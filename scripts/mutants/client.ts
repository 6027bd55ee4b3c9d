import { HOLDER_MUTANTS } from './holder.ts'
import type { Mutant } from './mutant.ts'

function simulated(name: string, module: string, text: string, replacement: string): Mutant {
  const file = `client/dist/src/${module}.js`
  return {
    name: `client: ${name}`,
    file,
    text,
    replacement,
    caughtBy: 'packages/tsq/test/simulation/simulation.full.test.ts',
  }
}

const PARTITIONED = 'packages/tsq/test/simulation/partitioned/simulation.full.test.ts'
const ROUNDS = 'packages/client/test/producer/rounds.test.ts'

function gateway(
  name: string,
  module: string,
  text: string,
  replacement: string,
  caughtBy = 'packages/client/test/producer/pool-gateway.test.ts',
): Mutant {
  return { ...simulated(`gateway: ${name}`, `producer/${module}`, text, replacement), caughtBy }
}

/** One for each rule in docs/dev/partitions.md#the-gateway-of-a-pool. */
const GATEWAY_MUTANTS: readonly Mutant[] = [
  gateway(
    'moves a key that is in flight',
    'pool-router',
    'inFlight.link !== link',
    'false',
    PARTITIONED,
  ),
  gateway(
    'moves a key after a failure there',
    'pool-gateway',
    'publish.divertedTo !== undefined',
    'false',
  ),
  gateway(
    'takes a topic without partitions',
    'pool-gateway',
    'const { link } = this;',
    'const { link } = this; publish = { ...publish, topic: "invoices" };',
    PARTITIONED,
  ),
  gateway(
    'takes a key after a failure at its own node',
    'pool-gateway',
    'nowMs < this.#suspendedUntilMs',
    'false',
  ),
  gateway('releases a key that is waiting for it', 'pool-gateway', '!isConnecting(link)', 'true'),
  gateway(
    'takes the keys of another cluster',
    'pool-gateway',
    '?.tag !== seen.tag',
    ' === undefined',
  ),
  gateway('trusts an old tag', 'pool-gateway', 'nowMs - seen.atMs > FRESH_MS', 'false'),
  gateway(
    'ignores a plain OK',
    'pool-gateway',
    'this.#seen.get(link)?.delete(publish.topic);',
    ';',
  ),
  gateway('keeps tags across connections', 'pool-gateway', 'this.#seen.delete(link)', 'false'),
  gateway(
    'takes any number of publishes',
    'pool-gateway',
    '!this.#hasRoom(link.pipeline, publish)',
    'false',
  ),
  gateway('crowds out its own keys', 'pool-router', '? 2 : 1', '? 1 : 1'),
  gateway('holds a publish that is no reaction', 'rounds', 'topic === this.#topic', 'true', ROUNDS),
  gateway('holds a publish that can be aborted', 'rounds', '!hasSignal', 'true', ROUNDS),
  gateway('keeps holding in vain', 'rounds', 'MAX_TIMEOUTS = 3', 'MAX_TIMEOUTS = 1e6', ROUNDS),
  gateway(
    'holds publishes without a limit',
    'rounds',
    'MAX_WAIT_MS = 50',
    'MAX_WAIT_MS = 1e6',
    ROUNDS,
  ),
  {
    name: 'client: gateway: takes messages without a key, which then fill one partition',
    file: 'cluster/dist/src/partitions/forwarding/routed-publisher.js',
    text: 'this.partitionTag = undefined;',
    replacement: '',
    caughtBy: 'packages/nsqd/test/cluster/forwarding/partition-tags.test.ts',
  },
]

/** At least one for each invariant of the client simulation. */
export const CLIENT_MUTANTS: readonly Mutant[] = [
  ...HOLDER_MUTANTS,
  simulated(
    'counts an attempt for a message that no handler saw',
    'consumer/subscription',
    "onRespond('unread');\n        this.#sendReq(message, 0, false, 'unread')",
    "onRespond('unread');\n        this.#sendReq(message, 0, true)",
  ),
  simulated(
    'lets a waiting message time out',
    'consumer/deliveries',
    'TOUCH_WAITING_AFTER = 1 / 4',
    'TOUCH_WAITING_AFTER = 2',
  ),
  simulated(
    'lets a running message time out',
    'consumer/deliveries',
    'AUTO_TOUCH_AFTER = 1 / 2',
    'AUTO_TOUCH_AFTER = 2',
  ),
  simulated(
    'exceeds its concurrency',
    'consumer/consumer',
    'running < this.#concurrency',
    'running <= this.#concurrency',
  ),
  simulated('starts handlers after close', 'consumer/shutdown', 'deliveries.returnUnread();', ''),
  simulated('closes before its handlers end', 'consumer/shutdown', '!handlers?.running', 'true'),
  simulated(
    'deadlocks when a handler calls close()',
    'consumer/consumer',
    'this.#handlers?.findCaller()',
    'undefined',
  ),
  simulated(
    'resolves close() under a handler that does not await it',
    'consumer/shutdown',
    'caller.isAwaiting()',
    'true',
  ),
  ...(
    [
      ['deadlocks when a handler waits for close() through a wrapper', 'isHidden &&', 'false &&'],
      ['resolves close() under a handler that has other work', '&& !hasOtherWork', ''],
    ] as const
  ).map(([name, text, replacement]) => ({
    ...simulated(name, 'consumer/handling/hidden-await', text, replacement),
    caughtBy: 'packages/client/test/consumer/closing-handler.test.ts',
  })),
  simulated("cuts off a loop's last task", 'consumer/shutdown', "style !== 'concurrent'", 'true'),
  simulated(
    'fails a whole batch for one bad message',
    'consumer/handling/batch-splitter',
    'beforeSuccess: 11',
    'beforeSuccess: 1',
  ),
  {
    ...simulated(
      'keeps splitting a batch in an outage',
      'consumer/handling/batch-splitter',
      'beforeSuccess: 11',
      'beforeSuccess: 99',
    ),
    caughtBy: 'packages/tsq/test/client/batches.full.test.ts',
  },
  simulated(
    "delays a loop's error",
    'consumer/shutdown',
    'LEAVE_GRACE_MS = 500',
    'LEAVE_GRACE_MS = 30_000',
  ),
  simulated('never resolves close()', 'consumer/shutdown', 'this.#isClosed = true;', ''),
  simulated('leaves a timer running', 'consumer/shutdown', 'deliveries.stop();', ''),
  simulated(
    'shares one async context between handlers',
    'consumer/handling/handlers',
    'scope.runInAsyncScope(this.#start, undefined, message, batch)',
    'this.#start(message, batch)',
  ),
  simulated(
    'sends a requeue delay above the limit',
    'consumer/subscription',
    'Math.min(delayMs, MAX_DELAY_MS)',
    'delayMs',
  ),
  simulated(
    "lets a listener's error escape",
    'reporter',
    'this.#onListenerError(thrown, event);\n            return true;',
    'throw thrown;',
  ),
  simulated(
    'treats a connecting node as down',
    'producer/link',
    'this.#failures > 0 && this.#grace === undefined',
    'this.pipeline === undefined',
  ),
  simulated(
    'drops a node that is briefly unlisted',
    'producer/pool-nodes',
    'UNLISTED_MS = 60_000',
    'UNLISTED_MS = 0',
  ),
  simulated(
    'reorders queued publishes',
    'producer/send-queue',
    'a.sequence - b.sequence',
    'b.sequence - a.sequence',
  ),
  simulated(
    'drops queued publishes at close',
    'producer/send-queue',
    'startTimeout(this.options.closeTimeoutMs,',
    'startTimeout(0,',
  ),
  simulated(
    'overfills a batch',
    'consumer/handling/batches',
    'batch.length < size',
    'batch.length <= size',
  ),
  simulated(
    'ignores waitMs',
    'consumer/handling/batches',
    'Math.min(settings.waitMs,',
    'Math.min(Infinity,',
  ),
  simulated(
    'settles only the first message of a batch',
    'consumer/handling/handlers',
    'one.sendAutoResponse(error)',
    'message.sendAutoResponse(error)',
  ),
  {
    ...simulated(
      'deadlocks when a batch handler calls close()',
      'consumer/shutdown',
      'own.add(message);',
      ';',
    ),
    caughtBy: 'packages/client/test/consumer/closing-handler.test.ts',
  },
  simulated(
    'finishes a rejected message instead of dead-lettering it',
    'consumer/message',
    'this.source.deadLetter(this, reason)',
    'this.source.finish(this, this.buffer, this.start + ID_AT)',
  ),
  simulated(
    'passes a message that fails its schema to the handler',
    'consumer/handling/admission',
    'if (!result.issues) {',
    'if ((result = { value: message.json() })) {',
  ),
  simulated(
    'starts a validated message after close',
    'consumer/handling/admission',
    'this.#settings.isClosing()',
    'false',
  ),
  simulated(
    'aborts the signal of a touched message',
    'consumer/message',
    'this.watcher?.watch();',
    '',
  ),
  simulated(
    'does not abort the signal of a lost message',
    'consumer/deliveries',
    'message.checkSignal();',
    ';',
  ),
  simulated(
    'reorders validated publishes',
    'producer/calls/json-calls',
    '[validating, this.#last]',
    '[validating]',
  ),
  simulated(
    'drops publishes that are being validated',
    'producer/calls/json-calls',
    'this.#closeLater()',
    'this.#queue.close()',
  ),
  simulated(
    'counts a process pause against timeouts',
    'timers',
    'PAUSE_MS = 250',
    'PAUSE_MS = Infinity',
  ),
  {
    ...simulated(
      "keeps a batch's untried parts until its running call ends",
      'consumer/handling/batch-splitter',
      'this.#settings.onClosing.add(returnUntried)',
      '',
    ),
    caughtBy: 'packages/tsq/test/client/batches.full.test.ts',
  },
  ...GATEWAY_MUTANTS,
]
