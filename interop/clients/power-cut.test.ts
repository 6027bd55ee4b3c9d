// A real file system loses its power under an nsqd that was started without any flag about syncing.

import assert from 'node:assert/strict'
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { LoopDisk, NsqdProcess, scriptOf, TempFolder } from '@tsq/testing'
import { buildPython, buildReference, installNsqjs } from '../build.ts'
import { interopFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'
import type { CommandLine } from './clients.ts'

const BODIES = Array.from({ length: 100 }, (_, id) => JSON.stringify({ id }))
const skip =
  !LoopDisk.isAvailable && 'mounting a loop device is not permitted: run as root on Linux'

/** Each reads the messages from its input, and ends once nsqd has confirmed them all. */
const PUBLISHERS: Readonly<Record<string, () => Promise<CommandLine>>> = {
  'go-nsq': async () => [await buildReference('to_nsq')],
  pynsq: async () => [await buildPython(), join(interopFolder, 'python/publish.py'), '--times=1'],
  async nsqjs() {
    await installNsqjs()
    return [process.execPath, join(interopFolder, 'nsqjs/publish.js'), '--times=1']
  },
  to_nsq: async () => [process.execPath, scriptOf('to_nsq')],
}

function run([program, ...args]: CommandLine, input = ''): void {
  const { status, stderr } = spawnSync(program, args, { input, timeout: 60_000 })
  assert.equal(status, 0, stderr.toString())
}

/** Publishes to a new topic, cuts the power at once, and returns how many messages are left. */
async function depthAfterCut(publish: (nsqd: NsqdProcess) => unknown): Promise<number | undefined> {
  using folder = new TempFolder('power-cut')
  using disk = new LoopDisk(folder.path, 'ext4', 32)
  const options = { dataPath: disk.path, killsOnDispose: true }
  await using before = await NsqdProcess.start(options)
  execFileSync('sync', ['-f', disk.path])
  await publish(before)
  process.kill(before.pid, 'SIGSTOP')
  await disk.cutPower(() => before.end('SIGKILL'))
  await using after = await NsqdProcess.start(options)
  return (await after.topic('orders'))?.depth
}

for (const [name, prepare] of Object.entries(PUBLISHERS)) {
  test(`a bare nsqd keeps what it has confirmed to ${name}`, { skip }, async (t) => {
    const command = await prepareOrSkip(t, prepare)
    if (command === undefined) return
    const depth = await depthAfterCut(({ tcpAddress }) =>
      run(
        [...command, `--nsqd-tcp-address=${tcpAddress}`, '--topic=orders'],
        `${BODIES.join('\n')}\n`,
      ),
    )
    assert.equal(depth, BODIES.length)
  })
}

test('a bare nsqd keeps what it has confirmed to tsq pub', { skip }, async () => {
  const pub = [process.execPath, scriptOf('tsq'), 'pub'] as const
  const depth = await depthAfterCut(({ tcpAddress }) =>
    run([...pub, `--nsqd-tcp-address=${tcpAddress}`, 'orders', ...BODIES]),
  )
  assert.equal(depth, BODIES.length)
})

test('a bare nsqd keeps what it has confirmed over HTTP', { skip }, async () => {
  assert.equal(await depthAfterCut((nsqd) => nsqd.publish('orders', ...BODIES)), BODIES.length)
})

test('what nsq_to_nsq has finished at its source is safe on a bare nsqd', { skip }, async () => {
  await using source = await NsqdProcess.start({ killsOnDispose: true })
  await source.createTopic('orders', 'relay')
  await source.postOk('/mpub?topic=orders', BODIES.join('\n'))
  const depth = await depthAfterCut(async ({ tcpAddress }) => {
    using relay = spawn(
      process.execPath,
      [
        scriptOf('nsq_to_nsq'),
        '--topic=orders',
        '--channel=relay',
        `--nsqd-tcp-address=${source.tcpAddress}`,
        `--destination-nsqd-tcp-address=${tcpAddress}`,
      ],
      { stdio: 'ignore' },
    )
    await source.drained('orders', 'relay', 60_000)
    assert.equal(relay.exitCode, null)
  })
  assert.equal(depth, BODIES.length)
})
