import type { Mutant } from './mutant.ts'

const MODEL = 'packages/broker/test/limits-model/limits-model.full.test.ts'

/** Bugs in TTLs, `max_depth` and `max_attempts`. */
export const LIMIT_MUTANTS: readonly Mutant[] = [
  {
    name: 'limits: checks only the first message of a slice for expiry',
    file: 'broker/dist/src/channel/delivery/delivery.js',
    text: 'this.#screening.countDeliverable(Math.min(wanted, limit - sequence))',
    replacement: 'Math.min(wanted, limit - sequence)',
    caughtBy: MODEL,
  },
  {
    name: 'limits: drops expired segments despite when_expired',
    file: 'broker/dist/src/channel/delivery/expiry.js',
    text: 'this.unreadEnd = end;',
    replacement: 'this.#deferral.jumpTo(end);',
    caughtBy: MODEL,
  },
  {
    name: 'limits: returns more dead letters than fit',
    file: 'broker/dist/src/dead/dead-letter-queue.js',
    text: 'checkRoomToReturn(part, channel, message.bytes.length);',
    replacement: ';',
    caughtBy: MODEL,
  },
  {
    name: 'limits: overlooks the size of dead letters that were just returned',
    file: 'broker/dist/src/publishing/max-depth.js',
    text: 'unwrittenBytes(log, channel.cursor)',
    replacement: '0',
    caughtBy: MODEL,
  },
  {
    name: 'limits: spares a tenant whose messages wait for their ordering keys',
    file: 'broker/dist/src/channel/order/index/key-index.js',
    text: "this.#admit(sequence, 'last');\n    }\n    /** Passes",
    replacement:
      "this.#admit(sequence, 'last'); else this.usage?.delete(this.#groupOf(sequence), sequence);\n    }\n    /** Passes",
    caughtBy: MODEL,
  },
  {
    name: 'limits: drops by an outdated ranking of the keys',
    file: 'broker/dist/src/channel/order/index/key-usage.js',
    text: 'if (!this.#losesBefore(key, parent))',
    replacement: 'if (true)',
    caughtBy: MODEL,
  },
  {
    name: 'limits: drops the oldest of any key while the topic is paused',
    file: 'broker/dist/src/part/fanout.js',
    text: 'keyUsageUnitOf(one) !== undefined',
    replacement: 'false',
    caughtBy: MODEL,
  },
  {
    name: 'limits: counts a shutdown as an attempt',
    file: 'broker/dist/src/channel/channel-log.js',
    text: 'this.#retries.interrupted(',
    replacement: 'this.#retries.deliverSoon(',
    caughtBy: MODEL,
  },
  {
    name: 'limits: counts a kill as an attempt',
    file: 'broker/dist/src/checkpoint/snapshot.js',
    text: ' - uncounted',
    replacement: '',
    caughtBy: MODEL,
  },
  {
    name: 'limits: lets a single-channel message overtake a delayed one after a pause',
    file: 'broker/dist/src/channel/order/indexer.js',
    text: 'isKeyed && !this.#earlier.has(sequence)',
    replacement: 'false',
    caughtBy: 'packages/broker/test/channel/order/key-order.test.ts',
  },
]
