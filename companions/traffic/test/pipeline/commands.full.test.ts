// The pipeline through real commands.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, test } from 'node:test'

import { Random, SEED, TempFolder, until } from '@tsq/testing'

import { Command } from '../support/command.ts'
import { decode, OK, orders, producer, pub } from '../support/decoded.ts'
import { pcap } from '../support/files.ts'
import { onEthernet } from '../support/packets.ts'
import { sampleCapture } from '../support/sample-capture.ts'
import { runVerb } from '../support/verbs.ts'

const PACKETS = onEthernet(producer(orders(5)).segments)

async function run(...words: readonly string[]): Promise<{ code: number; all: string }> {
  const { status, stdout, stderr } = await runVerb(words)
  return { code: status, all: stdout + stderr }
}

describe('commands', { concurrency: 2 }, () => {
  test('on a quiet pipe, the last publishes reach the recording', async () => {
    using folder = new TempFolder('pipe')
    const output = folder.at('a.tsqrec')
    using record = new Command('record', `--output=${output}`, '-')
    // One publish in the middle of a connection is the longest wait for evidence.
    record.stdin.write(pcap(PACKETS.slice(-2)))
    await until(
      'it is written',
      () => existsSync(output) && readFileSync(output).includes('order 4'),
    )
    const { bodies, codes } = await decode([readFileSync(output)])
    assert.deepEqual([bodies, codes], [['order 4'], ['']])
  })

  test('--for stops an open pipe and records everything received', async () => {
    using folder = new TempFolder('pipe')
    using record = new Command(
      'record',
      `--output=${folder.at('a')}`,
      '--for=100ms',
      '--strict',
      '-',
    )
    record.stdin.write(pcap(PACKETS))
    assert.equal(await record.end(), 0, record.stderr)
    assert.match(record.stderr, /5 messages/)
  })

  test('a summary of a pipe names the channels of earlier subscribers', async () => {
    const channels = [{ channel_name: 'billing', clients: [{ remote_address: '10.0.0.7:40002' }] }]
    const stats = JSON.stringify({ topics: [{ topic_name: 'orders', channels }] })
    await using server = createServer((_, response) => void response.end(stats)).listen(
      0,
      '127.0.0.1',
    )
    await once(server, 'listening')
    const nsqd = `--nsqd-http-address=127.0.0.1:${(server.address() as AddressInfo).port}`
    using summary = new Command('sniff', 'summary', nsqd, '-')
    summary.stdin.end(pcap(sampleCapture().slice(-9)))
    assert.equal(await summary.end(), 0, summary.stderr)
    assert.match(summary.stdout, /^orders\/billing +2 /m)
    assert.doesNotMatch(summary.stdout + summary.stderr, /\?\/\?|no effect/)
  })

  test('--strict fails on a loss in every command, also when replaying its recording', async () => {
    using folder = new TempFolder('strict')
    const [capture, recording] = [folder.at('a.pcap'), folder.at('a.tsqrec')]
    writeFileSync(capture, pcap(PACKETS.toSpliced(6, 1)))
    for (const words of [
      ['sniff', 'summary', capture],
      ['record', `--output=${recording}`, capture],
      ['replay', '--dry-run', capture],
      ['replay', '--dry-run', recording],
    ]) {
      const { code, all } = await run(...words, '--strict')
      assert.equal(code, 1, all)
      assert.match(all, /incomplete:[^]* 22 bytes missing from the capture/)
    }
  })

  test('control characters in a topic are escaped in all output', async () => {
    using folder = new TempFolder('escaped')
    const capture = folder.at('a.pcap')
    const { segments } = producer([]).say('client', pub('\x9b', 'a\x1b[2J\x9b')).say('nsqd', OK)
    writeFileSync(capture, pcap(onEthernet(segments)))
    for (const words of [
      'sniff --json',
      'recording info',
      'recording info --json',
      'recording cat',
      'replay --dry-run',
    ]) {
      const { all } = await run(...words.split(' '), capture)
      assert.match(all, /a\\u001b\[2J\\u009b/)
      assert.doesNotMatch(all.replaceAll('\n', ''), /\p{Cc}/u)
    }
  })

  test('--max-total-size is never exceeded, and the files hold every counted message', async () => {
    using folder = new TempFolder('limit')
    const random = new Random(SEED)
    const bodies = Array.from({ length: 100 }, () => random.bytes(500).toString('hex'))
    writeFileSync(
      folder.at('a.pcap'),
      pcap(onEthernet(producer(bodies, { stepUs: 100_000 }).segments)),
    )
    const flags = [`--output=${folder.at('out.tsqrec')}`, '--max-size=8KB', '--max-total-size=30KB']
    const { code, all } = await run('record', ...flags, folder.at('a.pcap'))
    assert.equal(code, 0, all)
    assert.match(all, /capture incomplete[^]*after --max-total-size were not recorded/)
    const names = readdirSync(folder.path).filter((name) => name.startsWith('out'))
    const files = names.map((name) => readFileSync(folder.at(name)))
    const total = files.reduce((sum, { length }) => sum + length, 0)
    assert.ok(files.length > 3 && total <= 30 * 1024 && total > 28 * 1024, `${total}`)
    const count = Number(/(\d+) messages,/.exec(all)?.[1])
    const recorded = await decode(files)
    assert.deepEqual([recorded.bodies, recorded.isComplete], [bodies.slice(0, count), false])
  })
})
