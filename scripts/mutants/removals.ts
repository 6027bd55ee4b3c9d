import type { Mutant } from './mutant.ts'

const CRASHES = 'packages/broker/test/crash-states/cancellations.full.test.ts'
const EMPTIED = 'packages/broker/test/dedupe/emptied-ids.test.ts'
const REPLAYS = 'packages/broker/test/dedupe/replayed-ids.full.test.ts'
const RESTARTS = 'packages/broker/test/dedupe/restarts.model.full.test.ts'
const SETTINGS = 'packages/broker/test/dedupe/changed-settings.test.ts'

/** Bugs by which cancellations, replays and freed ids depend on a restart. */
export const REMOVAL_MUTANTS: readonly Mutant[] = [
  {
    name: 'removals: replays a cancelled message',
    file: 'broker/dist/src/history/positions.js',
    text: 'topic.removals.omitFrom(channel);',
    replacement: '',
    caughtBy: REPLAYS,
  },
  {
    name: 'removals: counts cancelled messages in a seek',
    file: 'broker/dist/src/history/positions.js',
    text: 'removals.countOmitted(from, to)',
    replacement: '0',
    caughtBy: REPLAYS,
  },
  {
    name: 'removals: forgets in a restart what a replay leaves out',
    file: 'broker/dist/src/part/removals.js',
    text: 'this.omitted.addSorted(withinLog(decodeRanges(omitted)));',
    replacement: '',
    caughtBy: REPLAYS,
  },
  {
    name: 'removals: defers a message that a replay has omitted ahead of its scan',
    file: 'broker/dist/src/channel/time/deferral.js',
    text: 'droppedAhead.skip(sequence) > sequence',
    replacement: 'false',
    caughtBy: 'packages/broker/test/history/long-scan.full.test.ts',
  },
  {
    name: 'removals: does not find the ids of a replay',
    file: 'broker/dist/src/publishing/intake.js',
    text: 'this.replayReader.add(channel);',
    replacement: '',
    caughtBy: RESTARTS,
  },
  {
    name: 'removals: delivers a long replay before it is read',
    file: 'broker/dist/src/dedupe/replay-reader.js',
    text: 'this.#part.gate.beginReplay(channel);',
    replacement: '',
    caughtBy: REPLAYS,
  },
  {
    name: 'removals: looks up an id before a long replay is read',
    file: 'broker/dist/src/peek/publish-id.js',
    text: 'intake.replayReader?.complete();',
    replacement: ';',
    caughtBy: REPLAYS,
  },
  {
    name: 'removals: drops emptied messages from a replay',
    file: 'broker/dist/src/dedupe/pending-ids.js',
    text: "return kind === 'cancelled'",
    replacement: 'return true',
    caughtBy: REPLAYS,
  },
  {
    name: 'removals: does not pass an id to the next pending message',
    file: 'broker/dist/src/dedupe/pending-ids.js',
    text: 'this.#shared.find(this.table.hash)',
    replacement: '0',
    caughtBy: REPLAYS,
  },
  {
    name: 'removals: takes its id from a run that a cancellation came too late for',
    file: 'broker/dist/src/dedupe/publish-decision.js',
    text: "action === 'add' || facts.isAwaited",
    replacement: 'true',
    caughtBy: REPLAYS,
  },
  {
    name: 'removals: frees an id in a crash and keeps its message',
    file: 'broker/dist/src/publishing/intake.js',
    text: 'removals.completeRecorded(sequence, record);',
    replacement: ';',
    caughtBy: CRASHES,
  },
  {
    name: 'removals: cancels a message in only some channels in a crash',
    file: 'broker/dist/src/part/restore.js',
    text: 'part.removals.complete(state.removals);',
    replacement: ';',
    caughtBy: CRASHES,
  },
  {
    name: 'removals: forgets emptied ids in a restart',
    file: 'broker/dist/src/part/removals.js',
    text: 'this.freed.addSorted(withinLog(decodeRanges(freed)));',
    replacement: '',
    caughtBy: EMPTIED,
  },
  {
    name: 'removals: forgets ids when dedupe_by changes',
    file: 'broker/dist/src/publishing/intake.js',
    text: 'this.#readRecentIds(values);',
    replacement: ';',
    caughtBy: SETTINGS,
  },
  {
    name: 'removals: finds forgotten ids in a restart after the window has grown',
    file: 'broker/dist/src/publishing/intake.js',
    text: 'duplicates?.growsWith(values) === true',
    replacement: 'false',
    caughtBy: SETTINGS,
  },
  {
    name: 'removals: keeps ids beyond a shorter dedupe_for',
    file: 'broker/dist/src/dedupe/published-ids.js',
    text: 'slice.untilMs = slice.lastMs;',
    replacement: ';',
    caughtBy: SETTINGS,
  },
]
