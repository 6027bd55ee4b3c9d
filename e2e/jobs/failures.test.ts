// Jobs that block their event loop or kill their process.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'

import { NsqdProcess, TempFolder, until } from '@tsq/testing'
import { Queue } from 'tsq'

function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}

test('a blocked event loop is the reported cause, also in the dead letter', async () => {
  await using nsqd = await NsqdProcess.start({ flags: ['--msg-timeout=1s'] })
  await using queue = new Queue('mail', { connection: nsqd.httpAddress, attempts: 1 })
  const reports: string[] = []
  queue.on('failed', ({ message }, { id }) => reports.push(`${id} ${message}`))
  queue.on('error', ({ message }) => reports.push(message))
  queue.work(() => block(2_000))
  await queue.add(1, { id: 'x' })
  for (let runs = 1; runs <= 5; runs++) await until(`report ${runs}`, () => reports.length >= runs)
  // A job is dead a moment before its dead letter, which has the error, is stored.
  await until('the dead letter', async () => (await queue.find('x'))?.error !== undefined)
  assert.match((await queue.find('x'))!.error!, /event loop was blocked/)
  assert.equal(reports.length, 5, reports.join('\n'))
  for (const report of reports)
    assert.match(report, /^x .*the event loop was blocked for \d+ ms.*worker thread$/)
})

test('a job that kills its process at once dies after five crashes on an embedded broker', () => {
  using folder = new TempFolder('poison')
  const program = `
    import { writeSync } from 'node:fs'
    import { openBroker, Queue } from 'tsq'
    const connection = await openBroker({ dataPath: process.argv[1] })
    const queue = new Queue('exports', { connection, attempts: 2, retry: '10ms..10ms' })
    await queue.add({}, { id: 'huge' })
    queue.work(() => (writeSync(1, 'run'), process.kill(process.pid, 'SIGKILL')))
    setInterval(async () => (await queue.find('huge')).state === 'dead' && process.exit(), 50)`
  const args = ['--input-type=module', '--eval', program, folder.path]
  const options = { cwd: import.meta.dirname, encoding: 'utf8', timeout: 60_000 } as const
  let runs = 0
  for (;;) {
    const { status, stdout, stderr } = spawnSync(process.execPath, args, options)
    if (status === 0) break
    assert.equal(stdout, 'run', stderr)
    // The first crash may come before any checkpoint.
    assert.ok(++runs <= 6)
  }
  assert.ok(runs >= 5)
})
