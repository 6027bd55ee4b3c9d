import type { Mutant } from './mutant.ts'

const SIMULATION = 'packages/nsqd/test/simulation/leases/leases.full.test.ts'
const STAGED = 'packages/broker/test/channel/leases/leases.full.test.ts'
const RESTARTS = 'packages/broker/test/channel/leases/restarts.test.ts'
const MODEL = 'packages/broker/test/channel/leases/model.full.test.ts'
const CONFIRMATIONS = 'packages/broker/test/channel/leases/confirmations.test.ts'
const POWER_CUTS = 'packages/broker/test/file-faults/power-cuts.full.test.ts'
const LEASES = 'broker/dist/src/channel/leases/leases.js'

/** Bugs in the leases of one node. docs/dev/workers.md#the-rules-of-a-lease numbers the rules. */
export const LEASE_MUTANTS: readonly Mutant[] = [
  {
    name: 'leases, rule 1: a disconnect ends a lease',
    file: LEASES,
    text: 'atMs + holder.graceMs',
    replacement: 'atMs',
    caughtBy: SIMULATION,
  },
  {
    name: 'leases, rule 1: a renewal does not move the end',
    file: LEASES,
    text: 'Math.min(now + holder.periodMs, limitMs)',
    replacement: 'this.#state.window.deadlineOf(sequence)',
    caughtBy: SIMULATION,
  },
  {
    name: 'leases, rule 1: renewals outlast max_run_time',
    file: LEASES,
    text: 'holder.periodMs, limitMs)',
    replacement: 'holder.periodMs)',
    caughtBy: STAGED,
  },
  {
    name: "leases, rule 1: a restart forgets a message's own limit on run time",
    file: 'broker/dist/src/channel/leases/saved.js',
    text: 'runLimits.noteRestored(sequence);',
    replacement: '',
    caughtBy: MODEL,
  },
  {
    name: 'leases, rule 1: a redelivered or held message loses its own limit on run time',
    file: 'broker/dist/src/channel/delivery/delivery.js',
    text: 'this.#runLimits.noteRun(sequence, 1, bytes, offset);',
    replacement: ';',
    caughtBy: MODEL,
  },
  {
    name: 'leases, rule 2: any token is accepted',
    file: LEASES,
    text: '?.token === token)',
    replacement: ')',
    caughtBy: SIMULATION,
  },
  {
    name: 'leases, rule 2: a run of FINs checks only its first token',
    file: 'nsqd/dist/src/session/commands/fin.js',
    text: '!hasId || !hasToken',
    replacement: '!hasId',
    caughtBy: 'packages/nsqd/test/session/leases.full.test.ts',
  },
  {
    name: 'leases, rule 2: a holder is not told of a lost lease',
    file: 'broker/dist/src/channel/consumers/connection-leases.js',
    text: "this.#sender.refused(lease, mayExist ? outcome : 'lost');",
    replacement: "if (outcome !== 'lost') this.#sender.refused(lease, outcome);",
    caughtBy: SIMULATION,
  },
  {
    name: 'leases, rule 3: a requeued message comes with the same token',
    file: 'broker/dist/src/channel/messages.js',
    text: 'this.leases.close(grant);',
    replacement: '',
    caughtBy: SIMULATION,
  },
  {
    name: 'leases, rule 3: tokens repeat after a restart',
    file: 'broker/dist/src/channel/leases/table.js',
    text: 'Math.floor(random * TOKEN_LIMIT + wallMs * 1_024)',
    replacement: '0',
    caughtBy: SIMULATION,
  },
  {
    name: 'leases, rule 4: a whole checkpoint omits them',
    file: 'broker/dist/src/checkpoint/format/plain.js',
    text: 'encodeLeases(position.leases)',
    replacement: '[]',
    caughtBy: SIMULATION,
  },
  {
    name: 'leases, rule 4: a frame of changes omits them',
    file: 'broker/dist/src/checkpoint/format/frame.js',
    text: 'encodeLeases(this.#position.leases)',
    replacement: '[]',
    caughtBy: RESTARTS,
  },
  {
    name: 'leases, rule 4: the period begins before nsqd can be reached',
    file: 'broker/dist/src/broker.js',
    text: 'own.gate.resumeLeases();',
    replacement: ';',
    caughtBy: SIMULATION,
  },
  {
    name: 'leases, rule 5: those that never arrived are left to expire',
    file: LEASES,
    text: 'holder.connection >= connection',
    replacement: 'true',
    caughtBy: SIMULATION,
  },
  {
    name: 'leases, rule 5: those on their way are reclaimed',
    file: LEASES,
    text: 'holder.connection >= connection',
    replacement: 'holder.connection > connection',
    caughtBy: SIMULATION,
  },
  {
    name: 'leases, rule 6: a renewal is confirmed before the leaders have answered',
    file: 'broker/dist/src/channel/consumers/connection-leases.js',
    text: 'route === undefined ? 1 : 2',
    replacement: '1',
    caughtBy: STAGED,
  },
  {
    name: 'leases, rule 8: a response is confirmed before it is written',
    file: 'broker/dist/src/channel/leases/unsaved-responses.js',
    text: 'need.save <= this.#savedCount &&',
    replacement: '',
    caughtBy: POWER_CUTS,
  },
  {
    name: 'leases, rule 8: a response is confirmed before it is synced',
    file: 'broker/dist/src/storage/topic-folder.js',
    text: 'this.#replaced.syncNow(this.#channelFile(name), done)',
    replacement: 'done(null)',
    caughtBy: POWER_CUTS,
  },
  {
    name: "leases, rule 8: a response is confirmed before its checkpoint's name is synced",
    file: 'broker/dist/src/log/sync/replaced-files.js',
    text: 'this.#withSyncedName?.has(file) === true',
    replacement: 'true',
    caughtBy: CONFIRMATIONS,
  },
  {
    name: 'leases, rule 8: a rejection is confirmed before its dead letter is stored',
    file: 'broker/dist/src/channel/leases/unsaved-responses.js',
    text: 'this.#deadLetters.add(sequence);',
    replacement: '',
    caughtBy: CONFIRMATIONS,
  },
  {
    name: 'leases, rule 8: a repeated response is called lost while the first is unsaved',
    file: LEASES,
    text: 'unsaved?.has(sequence) !== true',
    replacement: 'true',
    caughtBy: CONFIRMATIONS,
  },
  {
    name: 'leases, rule 7: responses are applied after the last checkpoint',
    file: LEASES,
    text: 'sequence === -1 || !this.isServed',
    replacement: 'sequence === -1',
    caughtBy: SIMULATION,
  },
  {
    name: 'leases, rule 7: the last owner reclaims after its last checkpoint',
    file: LEASES,
    text: 'if (!this.isServed)',
    replacement: 'if (false)',
    caughtBy: STAGED,
  },
  {
    name: 'leases: a reclaimed one does not count towards RDY',
    file: 'nsqd/dist/src/session/session-subscriber.js',
    text: 'this.readyCount - this.inFlight - this',
    replacement:
      'this.readyCount - Math.max(this.messageCount - this.finishCount - this.requeueCount, 0) - this',
    caughtBy: SIMULATION,
  },
  {
    name: 'leases: a replay keeps the token',
    file: 'broker/dist/src/channel/leases/table.js',
    text: `grant.holder.open = undefined;
            grant.inFlight = 0;`,
    replacement: 'grant.inFlight = 0;',
    caughtBy: STAGED,
  },
  {
    name: 'leases: a job that kills an embedded broker at once is never charged',
    file: 'broker/dist/src/channel/channel-log.js',
    text: 'this.#host.saveNow(this);',
    replacement: ';',
    caughtBy: RESTARTS,
  },
]
