// A message that a tool received but did not process keeps all its attempts.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { after, before, suite, test } from 'node:test'

import { Consumer } from '@tsq/client'
import { NsqdProcess, scriptOf, TempFolder, until } from '@tsq/testing'

import { Endpoint } from './endpoint.ts'
import { runTool, ToolProcess } from './tool-process.ts'

const NSQ_TAIL = scriptOf('nsq_tail')
const BODIES = ['a', 'b', 'c', 'd', 'e']
const skip = process.env['TSQ_E2E_NSQD'] !== undefined && "NSQ's nsqd counts every delivery"

void suite('unprocessed messages', { skip }, () => {
  const folders = [new TempFolder('attempts'), new TempFolder('attempts')] as const
  let nsqd: NsqdProcess
  let other: NsqdProcess

  before(async () => {
    const nsqds = await Promise.all(
      folders.map((folder) => NsqdProcess.start({ dataPath: folder.at('.') })),
    )
    ;[nsqd, other] = nsqds as [NsqdProcess, NsqdProcess]
  })

  after(async () => {
    await Promise.all([nsqd.stop(), other.stop()])
    for (const folder of folders) folder[Symbol.dispose]()
  })

  function from(topic: string): string[] {
    return [`--nsqd-tcp-address=${nsqd.tcpAddress}`, `--topic=${topic}`, '--channel=c']
  }

  /** Consumes that many messages, and returns the attempt numbers with which they arrive. */
  async function attemptsOf(topic: string, count: number): Promise<number[]> {
    const attempts: number[] = []
    const addresses = [nsqd.tcpAddress, other.tcpAddress]
    await using consumer = new Consumer({ topic, channel: 'c', nsqd: addresses, maxInFlight: 20 })
    consumer.run((message) => attempts.push(message.attempts))
    await until('all have arrived', () => attempts.length >= count)
    return attempts
  }

  void test('nsq_to_http --n=1 that is stopped', async (t) => {
    const endpoint = await Endpoint.start('stall')
    t.after(() => endpoint.close())
    const topic = await nsqd.newTopic('c', BODIES)
    await using tool = new ToolProcess('nsq_to_http', [
      ...from(topic),
      '--n=1',
      `--post=${endpoint.url}`,
    ])
    await until('a request has begun', () => endpoint.received.length > 0)
    tool.signal('SIGTERM')
    await until('the others are back', async () => (await nsqd.channel(topic, 'c'))?.depth === 4)
    assert.deepEqual(await attemptsOf(topic, 4), [1, 1, 1, 1])
    assert.equal(endpoint.received.length, 1)
  })

  void test('nsq_tail -n on two nsqds', async () => {
    const topic = await nsqd.newTopic('c', BODIES)
    await other.createTopic(topic, 'c')
    await other.publish(topic, ...BODIES)
    const flags = [...from(topic), `--nsqd-tcp-address=${other.tcpAddress}`, '-n=3']
    const { code, stdout } = await runTool('nsq_tail', flags)
    assert.deepEqual([code, stdout.length], [0, 6])
    assert.deepEqual(await attemptsOf(topic, 7), [1, 1, 1, 1, 1, 1, 1])
  })

  void test('nsq_tail whose reader has left', async () => {
    const topic = await nsqd.newTopic('c', BODIES)
    const tail = spawn(process.execPath, [NSQ_TAIL, ...from(topic)], {
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    tail.stdout.destroy()
    assert.deepEqual(await once(tail, 'exit'), [1, null])
    assert.deepEqual(await attemptsOf(topic, 5), [1, 1, 1, 1, 1])
  })

  void test('nsq_to_file that cannot write', async () => {
    using files = new TempFolder('attempts')
    writeFileSync(files.at('file'), '')
    const topic = await nsqd.newTopic('c', BODIES)
    const { code } = await runTool('nsq_to_file', [
      ...from(topic),
      `--output-dir=${files.at('file')}`,
    ])
    assert.equal(code, 1)
    assert.deepEqual(await attemptsOf(topic, 5), [1, 1, 1, 1, 1])
  })
})
