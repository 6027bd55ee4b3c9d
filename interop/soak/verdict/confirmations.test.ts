import assert from 'node:assert/strict'
import { describe, it } from 'node:test'

import { judgeConfirmations, missingConfirmations } from './confirmations.ts'
import { stalls } from './jobs.ts'
import { judgeLocalTopic, localPauses } from './local.ts'
import {
  type HttpDelivery,
  type HttpMessage,
  type HttpRecord,
  LOCAL_TOPIC,
  PARTITIONED_TOPIC,
} from './record.ts'

// Times are given in seconds.
const NOW = 500
const span = (start: number, end = start) => ({ startMs: start * 1_000, endMs: end * 1_000 })
const on = (machine: number, start: number, end = start) => ({ machine, ...span(start, end) })
const TOPICS = [LOCAL_TOPIC, PARTITIONED_TOPIC]
/** Faults of every kind that costs no unsynced data, for the whole run. */
const FAULTY = { faults: [span(0, NOW)], disruptions: [on(1, 0, NOW)] }

type Context = Partial<HttpRecord>

function delivered(at: number, more: Partial<HttpDelivery> = {}): HttpDelivery {
  return { ...on(1, at), position: 0, ...more }
}

const finished = (at: number): HttpDelivery => delivered(at, { finish: span(at) })

function message(deliveries: HttpDelivery[], more: Partial<HttpMessage> = {}): HttpMessage {
  return {
    id: 'a',
    topic: LOCAL_TOPIC,
    machine: 1,
    sentMs: 100_000,
    acknowledgedMs: 100_000,
    delayMs: 0,
    deliveries,
    ...more,
  }
}

function recordOf(messages: HttpMessage[], context: Context = {}): HttpRecord {
  const calm = { failures: [], faults: [], disruptions: [], syncFailures: [] }
  return { messages, upgradedMs: 0, ...calm, ...context }
}

const cancelled = { mayBeCancelled: true, cancellation: span(100) }

function kinds(one: HttpMessage, context?: Context): string[] {
  return judgeConfirmations(recordOf([one], context)).map(({ kind }) => kind)
}

describe('the judge of confirmations', () => {
  /** In each, what nsqd has confirmed at 100 s does not hold. */
  const broken = {
    publish: ['loss', message([])],
    finish: ['undone', message([finished(100), finished(120)])],
    cancellation: ['undone', message([finished(120)], cancelled)],
  } as const

  for (const [request, [kind, local]] of Object.entries(broken)) {
    it(`finds a ${request} that is undone, whatever the faults`, () => {
      for (const topic of TOPICS) assert.deepEqual(kinds({ ...local, topic }, FAULTY), [kind])
    })

    it(`lets no power cut undo a ${request}`, () => {
      for (const topic of TOPICS)
        assert.deepEqual(kinds({ ...local, topic }, { syncFailures: [on(1, 101, 105)] }), [kind])
    })
  }

  it('lets no fault undo what the previous release has confirmed', () => {
    for (const [, one] of [broken.finish, broken.cancellation])
      assert.deepEqual(kinds(one, { upgradedMs: 102_000, faults: [span(101, 110)] }), ['undone'])
    assert.deepEqual(kinds(message([]), { upgradedMs: Infinity, ...FAULTY }), ['loss'])
  })

  it('accepts either result of a request that nsqd has not confirmed', () => {
    const { acknowledgedMs: _, ...unacknowledged } = message([])
    for (const deliveries of [[], [finished(120)]]) {
      assert.deepEqual(kinds({ ...unacknowledged, deliveries }), [])
      assert.deepEqual(kinds(message(deliveries, { mayBeCancelled: true })), [])
    }
    assert.deepEqual(kinds(message([delivered(100), finished(120)])), [])
    assert.deepEqual(kinds(message([], cancelled)), [])
  })

  it('accepts a delivery that was on its way, unless its finish is confirmed too', () => {
    const late = delivered(99, { endMs: 120_000 })
    assert.deepEqual(kinds(message([finished(100), late])), [])
    assert.deepEqual(kinds(message([finished(100), { ...late, finish: span(121) }])), ['undone'])
    assert.deepEqual(kinds(message([finished(100), delivered(101)])), ['undone'])
  })

  it('finds a topic in which the new release has confirmed nothing', () => {
    const messages = [
      message([finished(100)]),
      message([], { ...cancelled, topic: PARTITIONED_TOPIC }),
    ]
    assert.deepEqual(missingConfirmations(recordOf(messages)), [
      `a cancellation in ${LOCAL_TOPIC}`,
      `a finish in ${PARTITIONED_TOPIC}`,
    ])
    assert.equal(missingConfirmations(recordOf(messages, { upgradedMs: 101_000 })).length, 4)
  })
})

function localKinds(messages: HttpMessage[], context?: Context): string[] {
  const record = recordOf(messages, context)
  const all = [...judgeLocalTopic(record), ...stalls(localPauses(record, NOW * 1_000))]
  return all.map(({ kind }) => kind)
}

describe('the judge of the local topic', () => {
  const elsewhere = { faults: [span(0, NOW)], disruptions: [on(2, 0, NOW)] }

  it('finds a message that another machine delivers, whatever the faults', () => {
    const moved = message([delivered(101, { machine: 2 })])
    assert.deepEqual(localKinds([moved], FAULTY), ['unwanted'])
    assert.deepEqual(localKinds([{ ...moved, topic: PARTITIONED_TOPIC }]), [])
  })

  it('finds a wrong order on one machine, unless its nsqd was disrupted', () => {
    const [early, late] = [message([finished(101)]), message([finished(102)])]
    assert.deepEqual(localKinds([early, late]), [])
    assert.deepEqual(localKinds([late, early], elsewhere), ['order'])
    assert.deepEqual(localKinds([message([delivered(101, { position: 1 })]), early]), ['order'])
    assert.deepEqual(localKinds([late, early], FAULTY), [])
    assert.deepEqual(localKinds([{ ...late, delayMs: 2_000 }, early]), [])
    assert.deepEqual(
      localKinds([message([delivered(102, { machine: 2 })], { machine: 2 }), early]),
      [],
    )
  })

  it('excuses a failed request only by a disruption of that machine at that time', () => {
    const failures = [{ topic: LOCAL_TOPIC, text: '503', ...on(1, 100, 101) }]
    assert.deepEqual(localKinds([], { failures, disruptions: [on(1, 101, 110)] }), [])
    assert.deepEqual(localKinds([], { failures, disruptions: [on(1, 80, 99)] }), ['answer'])
    assert.deepEqual(localKinds([], { failures, ...elsewhere }), ['answer'])
  })

  it('finds a message that waits while its own node works', () => {
    assert.deepEqual(localKinds([message([finished(130)])]), [])
    assert.deepEqual(localKinds([message([finished(131)])], elsewhere), ['progress'])
    assert.deepEqual(localKinds([message([finished(140)], { delayMs: 10_000 })]), [])
    assert.deepEqual(localKinds([message([]), message([], cancelled)]), ['progress'])
    const waits = [on(1, 130, 170), on(1, 131, 170), on(1, 130, 169)].map((one) =>
      localKinds([message([finished(200)])], { disruptions: [one] }),
    )
    assert.deepEqual(waits, [[], ['progress'], ['progress']])
  })
})
