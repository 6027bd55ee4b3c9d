// What nsqd 1.3.0 and ours push to statsd for the same topics: the same names, in the same order, of the same kinds.
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { describe, it, type TestContext } from 'node:test'
import { DaemonProcess, scriptOf, TempFolder, until } from '@tsq/testing'
import { buildReference } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'

const OURS = scriptOf('nsqd')
/** nsqd 1.3.0 counts a publish before it has copied the message to the channels. */
const COPIED = ['a#ephemeral', 'c'].map((name) => `.channel.${name}.depth:1|g`)
const FLAGS = [
  '--tcp-address=127.0.0.1:0',
  '--http-address=127.0.0.1:0',
  '--broadcast-address=a.host',
  '--statsd-interval=2s',
  '--e2e-processing-latency-percentile=0.999,0.5',
]

/** The lines of the push after the publish, with the totals of the message counters, and without the values for memory, which differ. */
async function pushOf(t: TestContext, command: readonly string[]): Promise<string[]> {
  const folder = new TempFolder('statsd')
  const socket = createSocket('udp4')
  socket.bind(0, '127.0.0.1')
  await once(socket, 'listening')
  let text = ''
  socket.on('message', (packet) => (text += packet.toString()))
  // On a busy machine, other pushes come first. Each ends with the line for `mem.gc_runs`.
  const pushes = (): string[] => text.match(/[^]*?mem\.gc_runs.*\n/g) ?? []
  // The first such push may have read some numbers too early.
  const wanted = (): string | undefined =>
    pushes().filter((push) => COPIED.every((line) => push.includes(line)))[1]
  const target = `--statsd-address=127.0.0.1:${socket.address().port}`
  const nsqd = new DaemonProcess([...command, ...FLAGS, target, `--data-path=${folder.path}`])
  t.after(async () => {
    await nsqd.end('SIGKILL')
    socket.close()
    folder[Symbol.dispose]()
  })
  await nsqd.listening()
  await publish(nsqd)
  await until('a push counts the publish', () => wanted() !== undefined)
  const totals = new Map<string, number>()
  for (const [, name, count] of pushes()
    .join('')
    .matchAll(/^(.*):(\d+)\|c$/gm))
    totals.set(name!, (totals.get(name!) ?? 0) + Number(count))
  return wanted()!
    .trimEnd()
    .split('\n')
    .map((line) =>
      line.replace(/^(.*):\d+\|c$/, (_, name: string) => `${name}:${totals.get(name)}|c`),
    )
    .map((line) => line.replace(/^nsq\.a_host_\d+\./, 'PREFIX.'))
    .map((line) => (line.includes('.mem.') ? line.replace(/:\d+\|/, ':N|') : line))
}

async function publish(nsqd: DaemonProcess): Promise<void> {
  for (const request of [
    '/topic/create?topic=b.topic',
    '/channel/create?topic=b.topic&channel=c',
    '/channel/create?topic=b.topic&channel=a%23ephemeral',
    '/topic/create?topic=a%23ephemeral',
    '/pub?topic=b.topic',
  ]) {
    assert.equal((await nsqd.post(request, 'hello')).status, 200, request)
  }
}

describe('statsd', () => {
  it('gets the same lines from ours as from nsqd 1.3.0', async (t) => {
    const reference = await prepareOrSkip(t, () => buildReference('nsqd'))
    if (reference === undefined) return
    const theirs = await pushOf(t, [reference])
    const ours = await pushOf(t, [process.execPath, OURS])
    assert.deepEqual(ours, theirs)
  })
})
