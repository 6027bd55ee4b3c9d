// What operators and calls can do with a declared schedule, which is a record in its queue's log.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { World } from '../../cluster/growing/world.ts'
import { EVERY_SECOND, QUEUE, YEARLY } from '../queue/lone-queue.ts'
import { SETUPS, Stage } from './stage.ts'

for (const setup of SETUPS) {
  test(`on ${setup}, calls list and find a declared schedule, and do not change it`, async () => {
    const stage = await Stage.start(setup)
    await stage.declare({ 'q.yearly': { ...YEARLY, id: 'report' } })
    await stage.call('schedule', { id: 'user:7', definition: YEARLY })
    const listed = async () => (await stage.records()).map(({ id, declared }) => [id, declared])
    assert.deepEqual(await listed(), [
      ['q.yearly', true],
      ['user:7', undefined],
    ])
    const { schedule } = await stage.call('find_schedule', { id: 'q.yearly' })
    assert.equal(schedule!.definition.id, 'report')
    for (const [op, fields] of [
      ['schedule', { definition: EVERY_SECOND }],
      ['unschedule', {}],
    ] as const)
      assert.equal((await stage.call(op, { id: 'q.yearly', ...fields })).code, 'INVALID_SCHEDULE')
    const { schedules } = await stage.must('GET /schedules')
    assert.deepEqual(
      schedules.map(({ name, topic, declared, next }) => [name, topic, declared, next.length]),
      [['q.yearly', 'q', true, 5]],
    )
    assert.equal((await stage.send('GET /schedule?name=q.yearly&topic=other')).status, 404)
    assert.equal((await stage.send('PUT /schedule?name=q.yearly&topic=other', YEARLY)).status, 409)
    await stage.declare({})
    assert.deepEqual(await listed(), [['user:7', undefined]])
    await stage.declare({ 'q.yearly': YEARLY })
    await stage.must(`POST /channel/delete?${QUEUE}`)
    assert.deepEqual(await listed(), [['user:7', undefined]])
  })

  test(`on ${setup}, a pause outlasts a new definition and a power cut, and is not made up for`, async () => {
    const stage = await Stage.start(setup)
    await stage.declare({ often: EVERY_SECOND })
    await stage.pass(3_000)
    const { runs } = await stage.must('POST /schedule/pause?name=often')
    assert.ok(runs >= 3)
    await stage.declare({ often: { ...EVERY_SECOND, job_name: 'other' } })
    for (const machine of stage.machines) machine.cutPower()
    await stage.pass(20_000)
    await stage.startMachines()
    await stage.pass(15_000)
    const paused = await stage.show('often')
    assert.deepEqual([paused.paused, paused.job_name, paused.runs], [true, 'other', runs])
    await stage.assertRanEverySecond('often')
    await stage.must('POST /schedule/unpause?name=often')
    await stage.pass(2_000)
    assert.ok([2, 3].includes((await stage.show('often')).runs - runs))
  })

  test(`on ${setup}, a manual run is counted, and is refused while the id is pending`, async () => {
    const stage = await Stage.start(setup)
    await stage.declare({ plain: YEARLY, poll: { every: '10s', body: 'poll', id: 'poll' } })
    await stage.must('POST /schedule/pause?name=poll')
    const { next } = await stage.show('plain')
    for (const runs of [1, 2]) {
      const ran = await stage.must('POST /schedule/run?name=plain')
      assert.deepEqual([ran.runs, ran.requested, ran.next], [runs, 0, next])
    }
    await stage.must('POST /schedule/run?name=poll')
    assert.match((await stage.send('POST /schedule/run?name=poll')).detail, /still pending/)
    await stage.must('POST /schedule/unpause?name=poll')
    await stage.pass(20_000)
    const { runs, overlaps } = await stage.show('poll')
    assert.deepEqual([runs, overlaps?.count], [1, 2])
    await stage.must('POST /schedule/pause?name=poll')
    assert.deepEqual(await stage.receive(), ['yearly', 'yearly', 'poll'])
  })
}

test('missed runs and a refused job are shown', async () => {
  const stage = await Stage.start('one node')
  await stage.declare({ often: { every: '10s', body: 'x' } })
  stage.machines[0]!.kill()
  await stage.pass(120_000)
  await stage.startMachines()
  const { runs, skipped, last } = await stage.show('often')
  assert.equal(runs, 1)
  assert.equal(Date.parse(last!) - Date.parse(skipped!.to), 10_000)
  await stage.must('PUT /topic/settings?topic=q', { max_depth: 1 })
  await stage.pass(11_000)
  assert.match((await stage.show('often')).error!, /max_depth/)
})

test('a listing names the schedules of a queue whose leader does not answer', async (t) => {
  const stage = await Stage.start('a cluster')
  await stage.declare({ yearly: YEARLY })
  await stage.must('PUT /schedule?name=named&topic=other', YEARLY)
  const { peers } = stage.cluster.listening.at(-1)!.coordinator
  t.mock.method(peers, 'leaderOf', () => undefined)
  const { schedules } = await stage.must('GET /schedules')
  assert.deepEqual(
    schedules.map(({ name }) => name),
    ['named', 'yearly'],
  )
  assert.match(schedules[1]!.error!, /unknown/)
  assert.equal((await stage.send('GET /schedule?name=yearly')).status, 503)
})

test('a declaration keeps one record if a node that joins has brought another', async () => {
  const world = await World.start()
  world.cluster.hasSchedules = true
  const declare = (machine = world.b) =>
    world.must(machine, `PUT /channel/declare?${QUEUE}&queue=true`, { schedules: { s: YEARLY } })
  const count = () =>
    world.cluster.listening
      .flatMap(({ broker }) => broker.find('q')!.parts)
      .filter(({ schedules }) => schedules?.has('s')).length
  await declare(world.a)
  await world.join(declare)
  assert.equal(count(), 2)
  await declare()
  assert.equal(count(), 1)
})
