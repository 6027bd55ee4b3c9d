import type { Mutant } from './mutant.ts'

const CASES = 'packages/nsqd/test/cluster/simulation/changes/narrow-cases.full.test.ts'
const RECORDS = 'packages/broker/test/dedupe/recorded-cancellations.full.test.ts'

/** Bugs by which nsqd confirms a change that a failure can still undo. */
export const CONFIRMATION_MUTANTS: readonly Mutant[] = [
  {
    name: 'confirmations: confirms a change before the replica has it',
    file: 'broker/dist/src/part/durability.js',
    text: 'await part.replica?.written();',
    replacement: '',
    caughtBy: CASES,
  },
  {
    name: 'confirmations: confirms a cancellation before its record is acknowledged',
    file: 'broker/dist/src/topic/part/cancellation.js',
    text: 'owner.recorded.addCancellation({ sequence, record, channels });',
    replacement: 'owner.recorded.addCancellation({ sequence, record, channels }); return;',
    caughtBy: CASES,
  },
  {
    name: 'confirmations: takes a failed record for a stored one',
    file: 'broker/dist/src/topic/part/recording.js',
    text: 'return isStored && record <',
    replacement: 'return !isStored || record <',
    caughtBy: CASES,
  },
  {
    name: 'confirmations: empties a channel again when an overdue request is repeated',
    file: 'nsqd/dist/src/http/middleware/repeats.js',
    text: 'error instanceof ConfirmationOverdue',
    replacement: 'false',
    caughtBy: CASES,
  },
  {
    name: "confirmations: writes a checkpoint before a cancellation's record",
    file: 'broker/dist/src/part/topic-saver.js',
    text: 'this.#topic.recorded.flush();',
    replacement: '',
    caughtBy: RECORDS,
  },
  {
    name: 'confirmations: changes a closed log',
    file: 'broker/dist/src/part/durability.js',
    text: 'saver.isClosed || ',
    replacement: '',
    caughtBy: RECORDS,
  },
]
