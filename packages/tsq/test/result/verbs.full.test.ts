// `tsq result`, `tsq watch` and `tsq cancel --running`, and what `tsq find` and `tsq list` show of a run.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { test, type TestContext } from 'node:test'

import { runCommand } from '@tsq/daemon/command'
import { CapturedIo, TempFolder, until } from '@tsq/testing'

import { commands } from '../../src/commands.ts'
import { Queue } from '../../src/index.ts'
import { NatsWorld } from '../matrix/nats-world.ts'
import { PlainWorld } from '../matrix/plain-world.ts'
import type { Node, World } from '../matrix/world.ts'
import { PASSWORD, Stage } from '../permissions/stage.ts'
import { gate } from '../queue/set-up.ts'
import { spawnTsq, startNsqd, tsq, wordsOf } from '../support/tsq.ts'

const DIGITS = '9007199254740993'

async function oneNode(t: TestContext) {
  const nsqd = await startNsqd(t)
  const flag = `--nsqd-http-address=${nsqd.httpAddress}`
  const open = (options = {}) =>
    new Queue<{ text?: string }>('jobs', {
      connection: nsqd.httpAddress,
      keepResults: true,
      ...options,
    })
      .on('failed', () => undefined)
      .on('warning', () => undefined)
      .on('error', () => undefined)
  const run = (line: string) => tsq(...wordsOf(line), flag)
  const start = (line: string) => {
    const io = new CapturedIo()
    const ended = runCommand(commands, [...wordsOf(line), flag], io).then(() => io.outcome)
    const prints = (text: string) => until(text, () => io.outcome.out.includes(text))
    return { ended, prints }
  }
  return { flag, open, run, start }
}

test('tsq result waits for the result, and prints only that', async (t) => {
  const { flag, open, run } = await oneNode(t)
  await using queue = open()
  await queue.add({ text: 'a\u009b\n' }, { id: 'a' })
  await queue.add({ text: 'nothing' }, { id: 'b' })
  const waiting = spawnTsq('result', 'jobs', 'workers', 'a', '--timeout=1h', flag)
  queue.work(({ data }) => (data.text === 'nothing' ? undefined : data))
  assert.deepEqual(await waiting, { code: 0, out: '{"text":"a\\u009b\\n"}\n', err: '' })
  assert.deepEqual(await run('result jobs workers b'), { code: 0, out: '', err: '' })
  assert.deepEqual(JSON.parse((await run('result jobs workers a --json')).out), {
    id: 'a',
    state: 'finished',
    attempts: 1,
    result: { text: 'a\u009b\n' },
  })
})

test('each reason has its exit code and its message', async (t) => {
  const { open, run, start } = await oneNode(t)
  await using queue = open({ attempts: 1 })
  const fails = async (id: string, code: number, message: RegExp, flags = '') => {
    const outcome = await run(`result jobs workers ${id} ${flags}`)
    assert.deepEqual([outcome.code, outcome.out], [code, ''], outcome.err)
    assert.match(outcome.err, message)
    assert.equal((await run(`watch jobs workers ${id} ${flags}`)).code, code)
  }
  await queue.add({}, { id: 'later', delay: '1h' })
  await fails('later', 20, /^tsq result: timeout: .* within 50ms\n$/, '--timeout=50ms')
  await fails('nobody', 21, /not_found: there is no such job/)
  const watching = start('watch jobs workers later')
  await watching.prints('delayed, until ')
  await queue.add({}, { id: 'later', delay: '1h', replace: true })
  assert.equal((await watching.ended).code, 24)
  await queue.cancel('later')
  await fails('later', 23, /cancelled: the job was cancelled/)

  queue.work(({ data }) => {
    if (data.text === 'throws') throw new Error('no \u001b[31mink')
    return 'x'.repeat(1 << 20)
  })
  await queue.add({ text: 'throws' }, { id: 'throws' })
  await fails('throws', 22, /dead: the job is dead: .*no ·\[31mink/)
  const { reason, state } = JSON.parse((await run('result jobs workers throws --json')).out)
  assert.deepEqual([reason, state], ['dead', 'dead'])
  await queue.drop('throws')
  await fails('throws', 26, /dropped: /)
  await queue.add({ text: 'large' }, { id: 'large' })
  await fails('large', 27, /invalid_result: the job has finished, but/)
  for (const line of ['find jobs large', 'list jobs workers --state=finished'])
    assert.match((await run(line)).out, /\n {4}the result was not stored: /)
})

test('a mistake fails at once, and says what to change', async (t) => {
  const { open, run } = await oneNode(t)
  await using queue = open({ keepResults: false })
  await queue.add({}, { id: 'a' })
  for (const [line, code, message] of [
    ['result jobs workers a', 1, /keep_results/],
    ['result jobs wrokers a', 1, /write workers after the topic/],
    ['watch jbos workers a', 1, /TOPIC_NOT_FOUND|no nsqd has/],
    ['result jobs a', 2, /<id>/],
    ['watch jobs! workers a', 2, /topic/],
  ] as const) {
    const outcome = await run(line)
    assert.equal(outcome.code, code, `${line}: ${outcome.err}`)
    assert.match(outcome.err, message)
    assert.doesNotMatch(outcome.err, /waiting/)
  }
})

test('a run is watched, found, listed and stopped', async (t) => {
  const { open, run, start } = await oneNode(t)
  await using queue = open()
  await queue.add({}, { id: 'a' })
  const [text, json] = [start('watch jobs workers a'), start('watch jobs workers a --json')]
  await Promise.all([text.prints('waiting'), json.prints('waiting')])
  const { opened, open: end } = gate()
  using _ = { [Symbol.dispose]: end }
  queue.work(async ({ updateProgress, signal }) => {
    await updateProgress({ done: 1 })
    await opened
    if (!signal.aborted) await once(signal, 'abort')
  })
  await text.prints('running, 1 attempt, progress: {"done":1}\n')

  const late = /too late for workers\nit is running in workers; to stop it, add --running\n$/
  assert.match((await run('cancel jobs a')).out, late)
  assert.match((await run('cancel jobs a --running --dry-run')).out, /: stopping for workers\ndry/)
  assert.equal((await queue.find('a'))!.stopping, undefined)
  assert.match((await run('cancel jobs a --running')).out, /: stopping for workers\n$/)
  assert.match((await run('cancel jobs a')).out, /\nit is already stopping in workers\n$/)
  for (const line of ['find jobs a', 'find jobs a --channel=workers', 'list jobs workers']) {
    assert.match(
      (await run(line)).out,
      /, stopping, 1 attempt.*\n {4}progress: \{"done":1\}\n(1|$)/,
    )
    const { channels, messages, body } = JSON.parse((await run(`${line} --json`)).out)
    const [{ progress, stopping }] = channels ?? messages
    assert.deepEqual([progress, stopping, body], [{ done: 1 }, true, undefined])
  }
  await json.prints('"stopping":true')
  end()
  const { code, out } = await text.ended
  assert.equal(code, 23)
  assert.match(out, /^waiting\n.*running, stopping, .*\ncancelled[^\n]*\n$/s)
  const lines = (await json.ended).out.trimEnd().split('\n')
  const [stopping, last] = lines.slice(-2).map((line) => JSON.parse(line))
  assert.deepEqual([stopping.progress, last.reason], [{ done: 1 }, 'cancelled'])
})

test('--running also cancels the job in other channels, and its replacement', async (t) => {
  const { open, run } = await oneNode(t)
  await using queue = open()
  await queue.ready()
  await run('channel create jobs audit')
  queue.work(({ signal }) => once(signal, 'abort'))
  for (const id of ['plain', 'replaced']) {
    await queue.add({}, { id })
    for await (const { state } of queue.watch(id)) if (state === 'running') break
    if (id === 'replaced') await queue.add({}, { id, replace: 'after' })
    const { code, out } = await run(`cancel jobs ${id} --running`)
    assert.equal(code, 0)
    assert.match(out, /: cancelled for [a-z, ]*audit[a-z, ]*; stopping for workers\n$/)
    await until('nothing is left', async () => {
      const { waiting, running } = await queue.counts()
      return waiting + running === 0
    })
  }
})

test('a publisher finds its job, but reads no result', async (t) => {
  const { nsqd } = await Stage.start(t)
  const connection = { address: nsqd.httpAddress, authSecret: `queue:${PASSWORD}` }
  await using queue = new Queue('t1', { connection, channel: 'mine', keepResults: true })
  queue.work(() => 'confidential')
  await queue.add(1, { id: 'a' })
  await queue.result('a')
  using folder = new TempFolder('result')
  const as = async (user: string, line: string) => {
    writeFileSync(folder.at(user), `${user}:${PASSWORD}`, { mode: 0o600 })
    const flags = [
      `--nsqd-http-address=${nsqd.httpAddress}`,
      `--nsqd-secret-file=${folder.at(user)}`,
    ]
    const { code, out, err } = await tsq(...wordsOf(line), ...flags)
    return `${code}: ${out}${err}`
  }
  assert.match(await as('queue', 'find t1 a --channel=mine'), /^0: .*result: "confidential"\n$/s)
  const found = await as('publish', 'find t1 a')
  assert.match(found, /^0: .*finished at .*results are not shown: UNAUTHORIZED/s)
  assert.doesNotMatch(found, /confidential/)
  assert.match(await as('publish', 'result t1 mine a'), /^1: tsq result: (?!waiting).*UNAUTHORIZED/)
})

/** Receives the only job, as a worker does over HTTP. Returns a function for its responses. */
async function receive(world: World) {
  const target = '/receive?topic=jobs&channel=c&lease=15m&wait='
  for (const node of world.running) {
    const wait = world.mode === 'partitioned' ? '10s' : '0s'
    const { messages } = await world.http<{ messages: { token: string }[] }>(
      node,
      'POST',
      target + wait,
    )
    if (messages.length === 0) continue
    return (route: string, fields: Record<string, string> = {}) =>
      world.http(
        node,
        'POST',
        `/${route}?${new URLSearchParams({ token: messages[0]!.token, ...fields }).toString()}`,
      )
  }
  return assert.fail('no node has the job')
}

for (const mode of ['without NATS', 'partitioned'] as const) {
  test(`the commands follow and stop a job on any of several nodes, ${mode}`, async (t) => {
    const world = await (mode === 'partitioned' ? NatsWorld.start(t, mode) : PlainWorld.start(t))
    const partitions = mode === 'partitioned' ? ' partitions=4' : ''
    await world.must(`topic set jobs dedupe_by=id track_ids=yes keep_results=yes${partitions}`)
    await world.must('channel create jobs c')
    await world.settle()
    const add = (node: Node, id: string) =>
      world.http(node, 'POST', `/pub?topic=jobs&id=${id}`, '1')
    for (const [i, node] of [...world.nodes, ...world.nodes].entries()) {
      await add(node, `done${i}`)
      let respond = await receive(world)
      await respond('progress', { progress_json: '{"done":1}' })
      assert.match(await world.must(`find jobs done${i}`), /\n {4}progress: \{"done":1\}\n/)
      const waiting = world.must(`result jobs c done${i}`)
      await respond('finish', { result_json: `{\n"n":${DIGITS}}` })
      assert.equal(await waiting, `{"n":${DIGITS}}\n`)
      assert.equal(
        await world.must(`watch jobs c done${i}`),
        `finished, 1 attempt, result: {"n":${DIGITS}}\n`,
      )
      assert.ok((await world.must(`find jobs done${i} --json`)).includes(`"n": ${DIGITS}`))

      await add(node, `stop${i}`)
      respond = await receive(world)
      assert.match(await world.must(`cancel jobs stop${i}`), /add --running/)
      assert.match(await world.must(`cancel jobs stop${i} --running`), /stopping for c/)
      assert.match(await world.must(`find jobs stop${i}`), /, stopping, /)
      await respond('requeue')
      assert.equal((await world.run(`result jobs c stop${i}`)).code, 23)
    }
    assert.equal((await world.run('result jobs c nobody')).code, 21)
    // `tsq list` follows a node's peers, and simulated ones have no real address.
    if (mode === 'without NATS') {
      const { out } = await world.run('list jobs c --state=finished')
      assert.equal(out.split(`    result: {"n":${DIGITS}}\n`).length, 5)
    }
  })
}

test('a wait outlasts a restart, and a node that is down is never "not found"', async (t) => {
  const world = await PlainWorld.start(t)
  await world.must('topic set jobs dedupe_by=id track_ids=yes keep_results=yes')
  await world.must('channel create jobs c')
  await world.http(world.first, 'POST', '/pub?topic=jobs&id=a', '1')
  const waiting = world.run('result jobs c a')
  assert.equal((await world.run('watch jobs c a --timeout=300ms')).code, 20)
  await world.stop(world.first)
  const meanwhile = await world.run('result jobs c a --timeout=1s')
  assert.equal(meanwhile.code, 20, meanwhile.text)
  await world.restart(world.first)
  await (
    await receive(world)
  )('finish', { result_json: '7' })
  const { code, out, text } = await waiting
  assert.deepEqual([code, out], [0, '7\n'])
  assert.match(text, /tsq result: waiting: /)
})
