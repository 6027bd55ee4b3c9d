// Returns of dead jobs whose id was used again.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { until } from '@tsq/testing'

import { Admin, Queue } from '../../src/index.ts'
import { startNsqd, tsq } from '../support/tsq.ts'

/** A queue whose jobs die until `repair` is called. */
async function setUp(t: TestContext) {
  const { httpAddress: connection } = await startNsqd(t)
  const queue = new Queue<{ text: string }>('mail', { connection, attempts: 1 })
  const admin = new Admin({ nsqd: connection })
  const ran: string[] = []
  let isDown = true
  queue.on('failed', () => {})
  queue.work(({ data }) => {
    if (isDown) throw new Error('down')
    ran.push(data.text)
  })
  const isIdle = async (): Promise<boolean> => {
    const { waiting, running } = await queue.counts()
    return waiting + running === 0
  }
  const dead = async (): Promise<number> => (await queue.counts()).dead
  return {
    queue,
    admin,
    ran,
    dead,
    repair: (): void => void (isDown = false),
    idle: () => until('the queue is idle', isIdle),
    died: (count: number) => until(`${count} are dead`, async () => (await dead()) === count),
    letterIds: async (): Promise<string[]> =>
      (await admin.listDeadLetters('mail', 'workers')).letters.map(({ id }) => id),
    async returnDead(...args: string[]): Promise<string> {
      const flags = ['--yes', `--nsqd-http-address=${connection}`]
      const { out, err } = await tsq('dead', 'return', 'mail', 'workers', ...args, ...flags)
      return out + err
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await queue.close()
      admin.close()
    },
  }
}

type Scene = Awaited<ReturnType<typeof setUp>>

const WAYS: Record<string, (scene: Scene) => Promise<string>> = {
  all: (scene) => scene.returnDead(),
  'a reason': (scene) => scene.returnDead('--why=requeued'),
  'a group': (scene) => scene.returnDead('--error=Error: down'),
  'a list of message ids': async (scene) => scene.returnDead((await scene.letterIds()).join()),
  'a publish id in Admin': async ({ admin }) =>
    (await admin.returnDeadLetters('mail', 'workers', { publishId: 'x' })).warnings.join(),
}

for (const [way, returnSome] of Object.entries(WAYS)) {
  test(`of three dead versions, only the latest is returned by ${way}`, async (t) => {
    await using scene = await setUp(t)
    for (const n of [1, 2, 3]) {
      await scene.queue.add({ text: `v${n}` }, { id: 'x', replace: true })
      await scene.died(n)
    }
    scene.repair()
    for (let round = 0; round < 2; round++) {
      assert.match(await returnSome(scene), /were kept, because another job has their id: 2;/)
      await scene.idle()
      assert.deepEqual([scene.ran, await scene.dead()], [['v3'], 2])
    }
  })
}

for (const later of ['finished', 'cancelled']) {
  test(`a dead job whose later version is ${later} runs only if it is named alone`, async (t) => {
    await using scene = await setUp(t)
    const { queue, ran } = scene
    await queue.add({ text: 'old' }, { id: 'x' })
    await scene.died(1)
    scene.repair()
    await queue.add(
      { text: 'new' },
      { id: 'x', replace: true, delay: later === 'finished' ? 0 : '1d' },
    )
    if (later === 'cancelled') assert.equal(await queue.cancel('x'), 'cancelled')
    await scene.idle()
    ran.length = 0
    for (const args of [[], ['--limit=1'], ['--error=Error: down']])
      assert.match(await scene.returnDead(...args), /0 messages returned, 1 left[^]*their id: 1;/)
    assert.match(await scene.returnDead(...(await scene.letterIds())), /1 message returned/)
    await scene.idle()
    assert.deepEqual([ran, await scene.dead()], [['old'], 0])
  })
}

test('jobs with reuseId are all returned, in their order', async (t) => {
  await using scene = await setUp(t)
  for (const n of [1, 2]) {
    await scene.queue.add({ text: `run ${n}` }, { id: 'x', reuseId: true })
    await scene.died(n)
  }
  scene.repair()
  await scene.queue.add({ text: 'run 3' }, { id: 'x', reuseId: true })
  for (let round = 0; round < 2; round++) {
    await scene.idle()
    await scene.returnDead()
  }
  await scene.idle()
  assert.deepEqual([scene.ran, await scene.dead()], [['run 3', 'run 1', 'run 2'], 0])
})

test('the dead runs of a schedule with an id are all returned after a later run has finished', async (t) => {
  await using scene = await setUp(t)
  const { queue, ran } = scene
  await queue.schedule('tick', { every: '1s', id: 'tick', data: { text: 'tick' } })
  await until('two runs are dead', async () => (await scene.dead()) >= 2)
  scene.repair()
  await until('a run has finished', () => ran.length > 0)
  await queue.unschedule('tick')
  await scene.idle()
  const [before, dead] = [ran.length, await scene.dead()]
  for (let round = 0; round < dead; round++) {
    await scene.returnDead()
    await scene.idle()
  }
  assert.deepEqual([ran.length - before, await scene.dead()], [dead, 0])
})
