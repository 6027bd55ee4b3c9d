// Results, progress, watches and stops. See docs/dev/results.md.

import type { Mutant } from './mutant.ts'

const TESTS = 'packages/nsqd/test/cluster/simulation/results'
const WAITS = `${TESTS}/waits.full.test.ts`
const STOPS = `${TESTS}/stops.full.test.ts`
const RECORDS = `${TESTS}/records.full.test.ts`
const FAILOVERS = `${TESTS}/failovers.full.test.ts`
const SIMULATION = 'packages/tsq/test/simulation/results/simulation.full.test.ts'
const BROKER = 'broker/dist/src'
const AFTER_STOP = 'packages/broker/test/dedupe/after-stop.test.ts'
const FOLLOWED = 'nsqd/dist/src/jobs/watching/followed-job.js'

export const RESULT_MUTANTS: readonly Mutant[] = [
  {
    name: 'results: a result is told before its finish is durable',
    file: `${BROKER}/channel/leases/leases.js`,
    text: 'if (unsaved?.has(sequence) === true)',
    replacement: 'if (false)',
    caughtBy: WAITS,
  },
  {
    name: 'results: an end from before the watch is told before it is durable',
    file: FOLLOWED,
    text: 'if (!isSaved && ',
    replacement: 'if (false && ',
    caughtBy: WAITS,
  },
  {
    name: 'results: a result that a restart has found is told before it is synced',
    file: `${BROKER}/finished/recovery.js`,
    text: 'if (channel.settings.keepResults)',
    replacement: 'if (false)',
    caughtBy: WAITS,
  },
  {
    name: 'results: a wait moves to a later job with its id',
    file: 'protocol/dist/src/job-watches.js',
    text: 'messageId ? { message_id: messageId } : { id }',
    replacement: '{ id }',
    caughtBy: 'packages/tsq/test/queue/waiting.full.test.ts',
  },
  {
    name: 'results: an add just after the end of a stopped run is a duplicate',
    file: `${BROKER}/dedupe/tracked-publishes.js`,
    text: '!pending.hasStopped(earlier)',
    replacement: 'true',
    caughtBy: AFTER_STOP,
  },
  {
    name: 'results: a stopped run ends as replaced',
    file: `${BROKER}/channel/operations/administration.js`,
    text: '!runs?.stopped.has(one)',
    replacement: 'true',
    caughtBy: AFTER_STOP,
  },
  {
    name: 'results: a stop that is repeated early finds no job',
    file: 'nsqd/dist/src/jobs/operations/repeats.js',
    text: '!storesTokenLate',
    replacement: 'true',
    caughtBy: STOPS,
  },
  {
    name: 'results: a wait hangs when its job finishes',
    file: `${BROKER}/channel/runs/watches.js`,
    text: 'for (const listener of listeners)\n            listener.changed(ending)',
    replacement:
      'for (const listener of listeners)\n            ending && listener.changed(ending)',
    caughtBy: WAITS,
  },
  {
    name: 'results: a wait hangs when only a count tells of the end of its job',
    file: `${BROKER}/channel/runs/watches.js`,
    text: 'this.#hasUnnamedEnds = true',
    replacement: 'this.#hasUnnamedEnds = false',
    caughtBy: WAITS,
  },
  {
    name: 'results: a wait hangs when its paused topic is emptied',
    file: `${BROKER}/topic/part/unreleased.js`,
    text: 'watches?.allEnded()',
    replacement: 'void watches',
    caughtBy: WAITS,
  },
  {
    name: 'results: a wait hangs when its log closes',
    file: `${BROKER}/channel/channel-log.js`,
    text: 'this.watches?.allEnded()',
    replacement: '',
    caughtBy: WAITS,
  },
  {
    name: 'results: a wait stays with a log that has become a partition',
    file: `${BROKER}/topic/watching.js`,
    text: ' || part.timesMoved !== this.#timesMoved',
    replacement: '',
    caughtBy: FAILOVERS,
  },
  {
    name: 'results: a full disk makes a replicated result look missing',
    file: FOLLOWED,
    text: 'message?.isOnlyReplicated === true',
    replacement: 'false',
    caughtBy: WAITS,
  },
  {
    name: 'results: progress is not repeated for a node that has taken over',
    file: 'client/dist/src/consumer/leases/progress.js',
    text: 'nowMs - this.#sentAtMs < REPEAT_MS',
    replacement: 'true',
    caughtBy: SIMULATION,
  },
  {
    name: 'results: a retry begins with the progress of the run before it',
    file: `${BROKER}/channel/runs/runs.js`,
    text: 'this.#progress.delete(sequence)',
    replacement: '',
    caughtBy: WAITS,
  },
  {
    name: 'results: a stale run changes the progress',
    file: `${BROKER}/channel/leases/leases.js`,
    text: 'reportProgress(source, offset, json) {\n        const sequence = this.#find(source, offset)',
    replacement:
      'reportProgress(source, offset, json) {\n        const sequence = readSequence(source, offset, this.#host.idPrefixes, this.#state.window.cursor)',
    caughtBy: WAITS,
  },
  {
    name: 'results: a checkpoint lacks the stops',
    file: `${BROKER}/channel/leases/leases.js`,
    text: 'runs && [...runs.stopped]',
    replacement: 'undefined',
    caughtBy: STOPS,
  },
  {
    name: 'results: a stop is confirmed before it is saved',
    file: `${BROKER}/topic/stopping.js`,
    text: 'await confirmChannels(owner, running)',
    replacement: '',
    caughtBy: STOPS,
  },
  {
    name: 'results: a stopped job is retried',
    file: `${BROKER}/channel/runs/runs.js`,
    text: 'this.#host.cancel(sequence)',
    replacement: '',
    caughtBy: STOPS,
  },
  {
    name: 'results: a stopped job becomes a dead letter',
    file: `${BROKER}/channel/responses/retries.js`,
    text: "why !== 'expired' && ",
    replacement: 'false && ',
    caughtBy: STOPS,
  },
  {
    name: 'results: a stop frees the key and the id before the run has ended',
    file: `${BROKER}/channel/channel-log.js`,
    text: 'this.runs.stop(sequence)',
    replacement: 'this.runs.stop(sequence), this.#retries.interrupted(sequence)',
    caughtBy: STOPS,
  },
  {
    name: 'results: a seek runs a stopped job again',
    file: `${BROKER}/history/positions.js`,
    text: 'topic.removals.omitStopped(channel)',
    replacement: '',
    caughtBy: STOPS,
  },
  {
    name: 'results: a copy of its channel runs a stopped job',
    file: `${BROKER}/part/removals.js`,
    text: 'channel.admin.omit([sequence])',
    replacement: '',
    caughtBy: STOPS,
  },
  {
    name: 'results: a stop forgets its token',
    file: `${BROKER}/topic/stopping.js`,
    text: 'callKeyOf(token)',
    replacement: 'undefined',
    caughtBy: STOPS,
  },
  {
    name: "results: a rerun has the first run's result in its body",
    file: `${BROKER}/channel/finished/format.js`,
    text: 'splitRecord(record).frame',
    replacement: 'record',
    caughtBy: RECORDS,
  },
  {
    name: 'results: a peek at the records shows a result in a body',
    file: `${BROKER}/peek/peek.js`,
    text: 'splitRecord(found).frame',
    replacement: 'found',
    caughtBy: RECORDS,
  },
  {
    name: 'results: a finish that reaches another node loses its result',
    file: 'cluster/dist/src/partitions/leases/response.js',
    text: "verb: 'finish lease', result,",
    replacement: "verb: 'finish lease',",
    caughtBy: RECORDS,
  },
  {
    name: 'results: a worker on another node is not told to stop',
    file: 'cluster/dist/src/partitions/leases/remote-leases.js',
    text: 'reportsStops: true',
    replacement: 'reportsStops: false',
    caughtBy: SIMULATION,
  },
]
