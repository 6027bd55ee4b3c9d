import type { Mutant } from './mutant.ts'

const CHANGES = 'packages/broker/test/dedupe/recorded-changes.test.ts'
const DEAD = 'packages/broker/test/dead/one-dead-letter.test.ts'
const CRASHES = 'packages/broker/test/crash-states/calls.full.test.ts'

/** Bugs in the records and tokens of the calls that change a job. */
export const CHANGE_MUTANTS: readonly Mutant[] = [
  {
    name: 'changes: loses a confirmed promotion in a crash',
    file: 'broker/dist/src/dedupe/pending-ids.js',
    text: 'this.#repeatPromotions();',
    replacement: ';',
    caughtBy: CHANGES,
  },
  {
    name: 'changes: repeats a promotion for the delay of a later retry',
    file: 'broker/dist/src/channel/operations/promotions.js',
    text: 'Math.abs(delayOf(channel, sequence) - dueMs) > TOLERANCE_MS',
    replacement: 'false',
    caughtBy: CHANGES,
  },
  {
    name: 'changes: repeats a promotion in a replay',
    file: 'broker/dist/src/channel/operations/administration.js',
    text: 'epoch !== this.#channel.epoch',
    replacement: 'false',
    caughtBy: CHANGES,
  },
  {
    name: 'changes: trusts a record to end a delay that no checkpoint has',
    file: 'broker/dist/src/topic/promoting.js',
    text: '!areOwnDelays || ',
    replacement: '',
    caughtBy: CHANGES,
  },
  {
    name: 'changes: trusts a record that emptying a paused topic can drop',
    file: 'broker/dist/src/topic/part/recording.js',
    text: 'record < part.releasedSequence && ',
    replacement: '',
    caughtBy: CHANGES,
  },
  {
    name: 'changes: forgets a token in a restart',
    file: 'broker/dist/src/dedupe/duplicates.js',
    text: 'CALL.find(source, headers, body)',
    replacement: 'false',
    caughtBy: CHANGES,
  },
  {
    name: "changes: takes a token from a publisher's headers",
    file: 'broker/dist/src/dedupe/duplicates.js',
    text: 'if (CANCEL.find(source, headers, body))',
    replacement: 'if (false)',
    caughtBy: CHANGES,
  },
  {
    name: 'changes: keeps the token of a cancellation that came too late for the caller',
    file: 'broker/dist/src/topic/part/cancellation.js',
    text: 'namesOf(cancelled).includes(call.channel)',
    replacement: 'true',
    caughtBy: CHANGES,
  },
  {
    name: 'changes: writes each record of a turn by itself',
    file: 'broker/dist/src/publishing/intake.js',
    text: 'this.#uncommittedRecords += 1;',
    replacement: ';',
    caughtBy: CHANGES,
  },
  {
    name: 'changes: leaves the dead letter of a repeated call',
    file: 'broker/dist/src/dead/one-dead-letter.js',
    text: 'await remove(dead, [sequence], change.kind);',
    replacement: ';',
    caughtBy: CRASHES,
  },
  {
    name: 'changes: drops only the latest dead letter with an id',
    file: 'broker/dist/src/kept/kept-index.js',
    text: 'this.#hide(keyOf(value), earlier);',
    replacement: ';',
    caughtBy: DEAD,
  },
]
