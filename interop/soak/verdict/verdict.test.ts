import assert from 'node:assert/strict'
import { describe, it } from 'node:test'

import { apartFrom, jobPauses, judgeJobs, lostJobs, stalls } from './jobs.ts'
import { judgeMessages, type TimedEvent } from './messages.ts'
import type { Fault, Job, Run } from './record.ts'
import {
  alarmsIn,
  falseAlarms,
  judgeDiagnosis,
  missedPauses,
  missedRefusals,
  statusRunOf,
} from './status.ts'

// Times are given in seconds.
const NOW = 500

function run(start: number, end = start + 1, outcome: Run['outcome'] = 'done', attempt = 1): Run {
  return { worker: 'w', attempt, startMs: start * 1_000, endMs: end * 1_000, outcome }
}

function job(id: string, runs: Run[], more: Partial<Job> = {}): Job {
  return {
    id,
    key: 'k',
    kind: 'short',
    dueMs: 0,
    committedMs: 0,
    isCancelled: false,
    runs,
    ...more,
  }
}

function pause(subject: string, start: number, length: number) {
  return { subject, startMs: start * 1_000, endMs: (start + length) * 1_000, netMs: length * 1_000 }
}

function fault(start: number, end: number, more: Partial<Fault> = {}): Fault {
  return { startMs: start * 1_000, endMs: end * 1_000, ...more }
}

/** Each violation as its kind and its job. */
function verdict(jobs: Job[], faults: Fault[] = [], returns: number[] = []): string[] {
  const record = { jobs, faults, returnsMs: returns.map((at) => at * 1_000) }
  const all = [...lostJobs(record), ...judgeJobs(record), ...stalls(jobPauses(record, NOW * 1_000))]
  return all.map(({ kind, text }) => `${kind} ${text.split(' ')[0]}`)
}

const failures = (count: number): Run[] =>
  Array.from({ length: count }, (_, i) => run(2 * i, 2 * i + 1, 'failed', i + 1))

describe('the judge of jobs', () => {
  it('lets a killed worker cost no attempt', () => {
    const verdicts = [1, 2].map((attempt) =>
      verdict(
        [job('a', [run(0, 10, 'lost'), run(20, 21, 'done', attempt)])],
        [fault(9, 30, { workers: ['w'] })],
      ),
    )
    assert.deepEqual(verdicts, [[], ['attempt a']])
  })

  it('applies the limit before and after an outage of all machines', () => {
    const pauses = [
      pause('during', 99, 81),
      pause('before', 69, 82),
      pause('after', 110, 71),
      pause('later', 200, 31),
    ]
    const counted = pauses.map((one) => apartFrom([fault(100, 150)], one))
    assert.deepEqual(
      stalls(counted).map(({ text }) => text.split(' ')[0]),
      ['before', 'after', 'later'],
    )
  })

  it('allows one more poll of discovery only while a machine stays down after an outage', () => {
    const counted = [false, true].map(
      (leavesOneDown) =>
        apartFrom([{ ...fault(0, 20), leavesOneDown }], pause('key', 0, 130), 60_000).netMs,
    )
    assert.deepEqual(counted, [110_000, 50_000])
  })

  it('accepts long, retried, returned, delayed, cancelled and rolled back jobs', () => {
    const jobs = [
      job('doomed', [...failures(3), run(301)], { kind: 'doomed' }),
      job('rolled-back', [], { committedMs: Infinity }),
      job('long', [run(6, 100)]),
      job('flaky', [run(101, 102, 'failed'), run(104, 105, 'done', 2)]),
      job('delayed', [run(200)], { key: 'own', dueMs: 200_000 }),
      job('cancelled', [], { key: 'other', isCancelled: true }),
    ]
    assert.deepEqual(verdict(jobs, [], [300]), [])
  })

  it('finds a lost job, whatever the faults', () => {
    assert.deepEqual(verdict([job('a', [])], [fault(0, NOW)]), ['loss a', 'progress a'])
    assert.deepEqual(verdict([job('a', failures(3), { kind: 'doomed' })], [], [9]), ['loss a'])
  })

  it('finds a job that has run early, or should not have run', () => {
    for (const more of [{ dueMs: 2_000 }, { isCancelled: true }, { committedMs: Infinity }])
      assert.deepEqual(verdict([job('a', [run(1)], more)]), ['unwanted a'])
  })

  it('finds a job that starts before its predecessor is settled, whatever the faults', () => {
    for (const runs of [[run(4)], [run(0, 9)], [...failures(1), run(5, 6, 'done', 2)]])
      assert.deepEqual(verdict([job('a', runs), job('b', [run(2)])], [fault(0, NOW)]), ['order b'])
  })

  it('lets only a fault take a last attempt', () => {
    const jobs = [job('a', [...failures(2), run(20)], { kind: 'doomed' }), job('b', [run(9)])]
    assert.deepEqual(verdict(jobs, [], [19]), ['order b'])
    assert.deepEqual(verdict(jobs, [fault(4, 10)], [19]), [])
  })

  it('excuses a repeat only by a fault of that time and that worker', () => {
    const jobs = [job('a', [run(20), run(40)])]
    assert.deepEqual(verdict(jobs, [fault(22, 60)]), [])
    assert.deepEqual(verdict(jobs, [fault(22, 60, { workers: ['w'] })]), [])
    for (const other of [fault(0, 19), fault(30, 60), fault(22, 60, { workers: ['v'] })])
      assert.deepEqual(verdict(jobs, [other]), ['repeat a'])
  })

  it('finds a long job that a crash of nsqd has repeated', () => {
    const jobs = [job('a', [run(0, 30, 'lost'), run(31, 60)])]
    assert.deepEqual(verdict(jobs, [fault(20, 60)]), [])
    assert.deepEqual(verdict(jobs, [fault(20, 60, { keepsLeases: true })]), ['repeat a'])
  })

  it('finds an attempt too many, and a dead letter that returns by itself', () => {
    for (const attempt of [1, 4]) {
      const jobs = [job('a', [...failures(3), run(9, 10, 'done', attempt)], { kind: 'doomed' })]
      assert.deepEqual(verdict(jobs), ['repeat a'])
    }
  })

  it('finds a key that stands still, whatever the faults', () => {
    const behind = (start: number): Job[] => [job('a', [run(0, 100)]), job('b', [run(start)])]
    assert.deepEqual(verdict(behind(130), [fault(0, NOW)]), [])
    assert.deepEqual(verdict(behind(131), [fault(0, NOW)]), ['progress b'])
    const retried = job('a', [...failures(1), run(40, 41, 'done', 2)])
    assert.deepEqual(verdict([retried]), ['progress a'])
  })
})

const published = (id: string): TimedEvent[] => [
  { type: 'sent', id, key: 'k', node: 'n', atMs: 0 },
  { type: 'acknowledged', id, node: 'n', atMs: 0 },
]

const consumed = (id: string, at: number, messageId = id): TimedEvent[] => [
  { type: 'delivered', id, channel: 'c', messageId, node: 'n', atMs: at * 1_000 },
  { type: 'finished', id, channel: 'c', atMs: at * 1_000 },
]

const kinds = (events: TimedEvent[][], faults: Fault[] = []): string[] =>
  judgeMessages([published('a'), published('b'), ...events].flat(), ['c'], faults).map(
    ({ kind }) => kind,
  )

describe('the judge of messages', () => {
  const both = [consumed('a', 1), consumed('b', 2)]

  it('finds loss, a wrong order and a message that is stored twice, whatever the faults', () => {
    const always = [fault(0, NOW)]
    assert.deepEqual(kinds(both, always), [])
    assert.deepEqual(kinds([consumed('a', 1)], always), ['loss'])
    assert.deepEqual(kinds([consumed('b', 1), consumed('a', 2)], always), ['order'])
    assert.deepEqual(kinds([...both, consumed('b', 3, 'other')], always), ['repeat'])
  })

  it('excuses a redelivery only by a fault', () => {
    assert.deepEqual(kinds([...both, consumed('b', 20)], [fault(3, 30)]), [])
    assert.deepEqual(kinds([...both, consumed('b', 20)], [fault(10, 30)]), ['repeat'])
  })
})

const report = (level: string, cause: string, next = '', code = 'X'): string =>
  JSON.stringify({ findings: [{ code, level, cause, next }] })

describe('the judge of tsq status', () => {
  const expected = { culprits: [['one']], healthy: [['two']], isDue: true }

  it('finds a missed culprit, and advice against a healthy machine', () => {
    assert.deepEqual(judgeDiagnosis(report('error', 'one is down'), expected), [])
    const silent = JSON.stringify({ findings: [] })
    assert.deepEqual(judgeDiagnosis(silent, expected), ['tsq status does not name one'])
    assert.deepEqual(judgeDiagnosis(silent, { ...expected, isDue: false }), [])
    const harmful = report('error', 'one is down', 'Restart two.')
    assert.match(judgeDiagnosis(harmful, expected).join(), /against a healthy machine/)
  })

  it('accepts only the warning of lost records, and only for five minutes after a full disk', () => {
    const lost = 'the records of finished messages up to noon are deleted early'
    const cases = [
      [lost, true, 309],
      [lost, true, 310],
      [lost, false, 20],
      ['the disk is full', true, 20],
    ] as const
    const counts = cases.map(([cause, fillsDisk, at]) => {
      const output = report('warning', cause, '', 'PROBLEM_LOGGED')
      return falseAlarms(output, [fault(0, 10, { fillsDisk })], [], at * 1_000).length
    })
    assert.deepEqual(counts, [0, 1, 1, 1])
  })

  it("accepts the warning of the local topic's lost ids, for five minutes after a full disk", () => {
    const cases = [
      ['clicks', true, 309],
      ['clicks', true, 310],
      ['clicks', false, 20],
      ['receipts', true, 20],
    ] as const
    const counts = cases.map(([topic, fillsDisk, at]) => {
      const cause =
        `a full disk on machine-1.test:4151 has deleted the finished messages of topic ${topic} up to noon: ` +
        'after a restart their duplicates are stored again despite dedupe_for'
      const output = report('warning', cause, '', 'DELETED_EARLY')
      return falseAlarms(output, [fault(0, 10, { fillsDisk })], [], at * 1_000).length
    })
    assert.deepEqual(counts, [0, 1, 1, 1])
  })

  it('allows a torn segment of the local topic only on a machine that has lost unsynced writes', () => {
    const cases = [
      [1, '1 error', 'clicks'],
      [2, '1 error', 'clicks'],
      [1, '2 errors', 'clicks'],
      [1, '1 error', 'jobs'],
    ] as const
    const counts = cases.map(([machine, errors, topic]) => {
      const cause =
        `machine-1.test:4151 logged ${errors}, the last 3 min ago: TOPIC(${topic}): ` +
        'skipped damaged data: bytes 4932-5042 of 0000000000001285.log contain no valid batch'
      const output = report('warning', cause, '', 'PROBLEM_LOGGED')
      return falseAlarms(output, [], [{ machine, startMs: 0, endMs: 1 }], 200_000).length
    })
    assert.deepEqual(counts, [0, 1, 1, 1])
  })

  it('finds a false alarm, and a missing report', () => {
    assert.deepEqual(alarmsIn(report('notice', 'old')), [])
    assert.deepEqual(alarmsIn(report('warning', 'one is down')), ['X: one is down'])
    assert.throws(() => alarmsIn('timed out'), /no report/)
  })
})

it('a status without an alarm is a failure while a key stands still beyond the limit', () => {
  // Its client has waited 10 of these 100 ms before it connected again.
  const stall = { subject: 'key', startMs: 0, endMs: 100, netMs: 90 }
  const runs = [35, 50, 60, 99].map((startMs) => ({
    startMs,
    endMs: startMs + 2,
    hasAlarm: startMs === 60,
    namesRefusals: false,
    upMs: 0,
  }))
  assert.deepEqual(
    missedPauses(runs, [stall], 30).map(({ atMs }) => atMs),
    [50],
  )
})

function missesRefusal(reason: string, findings: object[], upMs: number) {
  const output = JSON.stringify({ findings, nodes: [{ upMs }] })
  const status = statusRunOf(output, { startMs: 100, endMs: 101 })
  const event: TimedEvent = { type: 'failed', id: 'a', node: 'n', reason, atMs: 50 }
  return missedRefusals([status], [event]).length > 0
}

it('a status that omits a recent refusal by a running node is a failure', () => {
  assert.ok(missesRefusal('E_PUB_FAILED', [], 90))
  assert.ok(!missesRefusal('E_PUB_FAILED', [{ code: 'PUBLISHES_REFUSED', level: 'notice' }], 90))
  assert.ok(!missesRefusal('E_PUB_FAILED', [], 10))
  assert.ok(!missesRefusal('not connected', [], 90))
})
