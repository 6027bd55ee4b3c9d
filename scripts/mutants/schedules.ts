import type { Mutant } from './mutant.ts'

const SCHEDULES = 'nsqd/dist/src/schedules'

const caughtBy =
  (test: string) =>
  (name: string, file: string, text: string, replacement: string): Mutant => ({
    name: `schedules: ${name}`,
    file,
    text,
    replacement,
    caughtBy: test,
  })
const interrupted = caughtBy('packages/nsqd/test/schedules/run.full.test.ts')
const local = caughtBy('packages/nsqd/test/schedules/local.full.test.ts')

/** One for each safety rule of schedules. */
export const SCHEDULE_MUTANTS: readonly Mutant[] = [
  interrupted(
    'loses run marks in a failover',
    'broker/dist/src/part/restore.js',
    'part.marks.add(mark);',
    ';',
  ),
  interrupted(
    'treats a claimed run as stored',
    `${SCHEDULES}/run.js`,
    'marks?.has(name, run.id) === true',
    'true',
  ),
  interrupted(
    'trusts the mark of a lost message',
    'broker/dist/src/part/restore.js',
    'part.marks.revoke(',
    'Boolean(',
  ),
  interrupted(
    "lets a deposed leader settle its successor's run",
    `${SCHEDULES}/run.js`,
    'run.term > access.term',
    'false',
  ),
  interrupted(
    'claims a run twice',
    `${SCHEDULES}/run.js`,
    'entry.run === undefined ? planOf(entry, nowMs) : undefined',
    'planOf({ ...entry, run: (entry.run = undefined) }, nowMs)',
  ),
  local('keeps a revoked mark on disk', 'broker/dist/src/part/restore.js', '|| hasLostMarked', ''),
  local(
    'keeps the mark of a failed write',
    'broker/dist/src/topic/part.js',
    'this.marks.revoke(from, to)',
    'false',
  ),
  local('backfills after a pause', `${SCHEDULES}/schedules.js`, 'if (!isPaused)', 'if (false)'),
  local(
    'runs twice in the hour that daylight saving time repeats',
    `${SCHEDULES}/timetable.js`,
    '!isRepeated(due, offset)',
    'true',
  ),
]
