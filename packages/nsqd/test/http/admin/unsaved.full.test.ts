// What the routes and a shutdown report when a change cannot be written.

import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'

import { NodeFiles } from '../../../src/system/node-files.ts'
import { call, post } from '../../support/http.ts'
import { runNsqd } from '../../support/nsqd.ts'

const CHANGES = [
  '/channel/create?topic=t&channel=new',
  '/channel/create?topic=t&channel=new',
  '/channel/pause?topic=t&channel=old',
  '/channel/unpause?topic=t&channel=old',
  '/channel/empty?topic=t&channel=old',
  '/channel/delete?topic=t&channel=old',
  '/topic/pause?topic=t',
  '/topic/unpause?topic=t',
  '/topic/empty?topic=t',
  '/topic/delete?topic=t',
]

/** An nsqd with one message in the channel `old`, whose files cannot be changed until `heal()`. */
async function failingWith(t: TestContext, code: string) {
  const lines: string[] = []
  const nsqd = await runNsqd(t, {}, (line) => lines.push(line))
  await post(nsqd, '/topic/create?topic=t')
  await post(nsqd, '/channel/create?topic=t&channel=old')
  await post(nsqd, '/pub?topic=t', 'x')
  const mocks = (['replaceInSteps', 'rename'] as const).map((method) =>
    t.mock.method(NodeFiles.prototype, method, () => {
      throw Object.assign(new Error(`${code}: refused`), { code, syscall: 'open', errno: -1 })
    }),
  )
  const send = async (target: string): Promise<string> => {
    const { status, body } = await call(nsqd.httpAddress, 'POST', target)
    return `${status} ${body}`
  }
  return { nsqd, lines, send, heal: () => mocks.forEach(({ mock }) => mock.restore()) }
}

void test('a change that cannot be written is answered with NOT_SAVED and its cause', async (t) => {
  const { send } = await failingWith(t, 'EACCES')
  // A channel that `topic.json` does not list yet is deleted by removing its checkpoint alone.
  t.mock.method(NodeFiles.prototype, 'remove', () => {
    const code = 'EACCES'
    throw Object.assign(new Error(`${code}: refused`), { code, syscall: 'unlink', errno: -1 })
  })
  for (const target of ['/channel/seek?topic=t&channel=old&to=beginning', ...CHANGES]) {
    assert.match(await send(target), /^503 .*NOT_SAVED.*EACCES/, target)
    if (target.includes('seek'))
      assert.match(await send('/channel/create?topic=t&channel=old'), /^200/, 'it is on disk')
  }
})

void test('the changes that help to free a full disk succeed on it', async (t) => {
  const { send } = await failingWith(t, 'ENOSPC')
  for (const target of CHANGES) assert.match(await send(target), /^200/, target)
})

void test('a shutdown names the topics that it could not save', async (t) => {
  const { nsqd, lines, send } = await failingWith(t, 'EACCES')
  await send(CHANGES[0]!)
  await nsqd.close()
  assert.match(lines.join(''), /TOPIC\(t\): not saved at shutdown.*EACCES/)
})

for (const code of ['EACCES', 'ENOSPC']) {
  void test(`a shutdown fails if ${code} costs a new channel, but not for an old checkpoint`, async (t) => {
    const { nsqd, send } = await failingWith(t, code)
    await send('/channel/create?topic=t&channel=new')
    await nsqd.close()
    assert.match(nsqd.closeFailure!.message, /^could not save the channel t\/new: /)
  })
}

void test("a shutdown does not blame a topic for the failure of another's folder", async (t) => {
  const { nsqd, lines, heal } = await failingWith(t, 'EACCES')
  heal()
  const denied = Object.assign(new Error('EACCES: other'), { code: 'EACCES', syscall: 'open' })
  nsqd.broker.logContext.disk.failed(denied, () => {
    throw denied
  })
  await nsqd.close()
  assert.match(lines.join(''), /DISK: failing at shutdown.*EACCES: other/)
  assert.doesNotMatch(lines.join(''), /not saved at shutdown/)
  assert.equal(nsqd.closeFailure, undefined)
})

void test('a cancellation is NOT_SAVED, also when repeated, until it is saved', async (t) => {
  const { nsqd, send, heal } = await failingWith(t, 'EACCES')
  const { clock } = nsqd.broker
  const after = clock.after.bind(clock)
  const fast = t.mock.method(clock, 'after', (ms: number, run: () => void) => after(ms / 100, run))
  const topic = nsqd.broker.find('t')!
  const cancel = `/message/cancel?topic=t&id=${topic.receiptOf(topic.endSequence - 1).id}`
  assert.match(await send(cancel), /^503 .*NOT_SAVED.*EACCES/)
  assert.match(await send(cancel), /^503 .*NOT_SAVED.*EACCES/)
  fast.mock.restore()
  heal()
  assert.match(await send(cancel), /^200/)
})
