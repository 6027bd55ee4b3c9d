import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { test, type TestContext } from 'node:test'

import { commandMissing, LINUX_ONLY, scriptOf } from '@tsq/testing'

import { startNsqd, tsq, tsqIntoClosedPipe, wordsOf } from '../support/tsq.ts'

/** Three nodes, each with two messages in orders/billing. */
async function start(t: TestContext) {
  const nodes = [await startNsqd(t), await startNsqd(t), await startNsqd(t)]
  const flag = `--nsqd-http-address=${nodes.map(({ httpAddress }) => httpAddress).join()}`
  const run = (line: string) => tsq(...wordsOf(line), flag)
  assert.equal((await run('channel create orders billing')).code, 0)
  for (const { httpAddress } of nodes) {
    await fetch(`http://${httpAddress}/mpub?topic=orders`, { method: 'POST', body: 'a\nb' })
  }
  const backlog = () =>
    nodes.map(
      ({ broker }) => broker.find('orders')?.channels.get('billing' as never)?.own.pendingCount,
    )
  return {
    nodes,
    flag,
    run,
    backlog,
    json: async (line: string) => JSON.parse((await run(`${line} --json`)).out),
  }
}

test('topics and channels are listed, paused, emptied and deleted on every node', async (t) => {
  const { run, json, backlog } = await start(t)
  await run('topic create idle')
  await run('topic pause idle')
  await run('channel pause orders billing')
  assert.match(
    (await run('topic list')).out,
    /^idle +0 +0 +0 +0 +written +paused\norders +0 +1 +6 +6 +written +active$/m,
  )
  assert.match((await run('channel list')).out, /^orders +billing +6 +0 +0 +0 +paused$/m)
  await run('topic unpause idle')
  await run('channel unpause orders billing')
  assert.doesNotMatch((await run('topic list --json')).out, /"paused": true/)
  for (const line of [
    'topic delete orders',
    'channel delete orders billing',
    'channel empty orders billing',
  ]) {
    assert.equal((await json(`${line} --dry-run`)).messages, 6)
  }
  assert.equal((await json('topic empty orders')).messages, 0)
  assert.deepEqual(backlog(), [2, 2, 2])
  assert.equal((await json('channel empty orders billing')).messages, 6)
  assert.deepEqual(backlog(), [0, 0, 0])
  await run('channel delete orders billing')
  assert.deepEqual((await json('channel list orders')).channels, [])
  await run('topic delete orders')
  assert.equal((await run('channel list orders')).code, 1)
})

test('seek reports what it skips, and an empty address selects no cluster', async (t) => {
  const { run, json, backlog } = await start(t)
  assert.equal((await json('channel seek orders billing end --dry-run')).skipped, 6)
  assert.equal((await json('channel seek orders billing end --keep-unread')).skipped, 0)
  assert.equal((await run('channel seek orders billing 2026-02-30')).code, 2)
  assert.equal((await run('channel empty orders billing --lookupd-http-address=')).code, 2)
  assert.equal((await json('channel seek orders billing 2999-01-01')).skipped, 0)
  assert.equal(
    (await run('channel pause orders billing --lookupd-http-address=a:1 --nsqd-http-address=b:1'))
      .code,
    2,
  )
  assert.deepEqual(backlog(), [2, 2, 2])
  const { out, err } = await run('channel seek orders billing 2999-01-01 --keep-unread=false --yes')
  assert.match(out, /: 0 messages; 2 unread skipped/)
  assert.match(err, /2999-01-01T00:00:00(Z|[+-]\d\d:\d\d), which is in the future/)
})

test('a missed node is named and fails the command, also into a closed pipe', async (t) => {
  const { nodes, flag, run } = await start(t)
  const [down, up] = nodes.map(({ httpAddress }) => httpAddress)
  await nodes[0]!.close()
  for (const line of ['topic list', 'topic show orders', 'channel empty orders billing']) {
    const { code, out, err } = await run(line)
    assert.deepEqual(
      [code, out.includes(up!), err.includes(`nsqd ${down} failed`)],
      [1, true, true],
    )
  }
  assert.equal((await tsqIntoClosedPipe('topic', 'list', flag)).code, 1)
})

const skip = LINUX_ONLY || commandMissing('script', 'apt-get install bsdutils')
test('on a terminal a destructive verb asks first', { skip }, async (t) => {
  const { flag, backlog } = await start(t)
  for (const [response, code, left] of [
    ['\n', 1, 2],
    ['\u0004', 1, 2],
    ['y\n', 0, 0],
  ] as const) {
    const command = `'${process.execPath}' '${scriptOf('tsq')}' channel empty orders billing ${flag}`
    const child = spawn('script', ['-qec', command, '/dev/null'], { timeout: 60_000 })
    const [question] = await once(child.stdout, 'data')
    assert.match(
      String(question),
      /Discards 6 messages \(6 waiting, 0 deferred, 0 in flight\) .* Continue on .*\[y\/N\]/,
    )
    child.stdin.write(response)
    assert.equal((await once(child, 'exit'))[0], code)
    assert.deepEqual(backlog(), [left, left, left])
  }
})

test(
  'on a terminal a seek asks only before it skips, and says what it did',
  { skip },
  async (t) => {
    const { flag, backlog } = await start(t)
    const seek = async (position: string, response: string): Promise<string> => {
      const command = `'${process.execPath}' '${scriptOf('tsq')}' channel seek orders billing ${position} ${flag}`
      const child = spawn('script', ['-qec', command, '/dev/null'], { timeout: 60_000 })
      let shown = ''
      child.stdout.on('data', (text) => {
        shown += text
        if (String(text).includes('[y/N]')) child.stdin.write(response)
      })
      await once(child, 'close')
      return shown
    }
    const harmless = await seek('beginning', '\n')
    assert.match(harmless, /Moved channel orders\/billing, with 6 messages to deliver\./)
    assert.doesNotMatch(harmless, /y\/N/)
    assert.match(await seek('end', '\n'), /Skips 6 unread messages\. Continue on/)
    assert.deepEqual(backlog(), [2, 2, 2])
    assert.match(await seek('end', 'y\n'), /Skipped 6 unread messages\./)
    assert.deepEqual(backlog(), [0, 0, 0])
  },
)
