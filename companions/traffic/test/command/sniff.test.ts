import assert from 'node:assert/strict'
import { renameSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'

import { TempFolder } from '@tsq/testing'

import { pcap, pcapng } from '../support/files.ts'
import { withChecksum } from '../support/packets.ts'
import { sampleCapture } from '../support/sample-capture.ts'
import { runVerb } from '../support/verbs.ts'

const ACCOUNT = 'tsq sniff: capture complete: 29 packets, 498 of 498 payload bytes decoded\n'

async function sniff(words: readonly string[], input?: Buffer) {
  const { stdout, stderr, status } = await runVerb(['sniff', ...words], input)
  return { lines: stdout.split('\n').slice(0, -1), stderr, status }
}

function latencies({ lines }: { lines: string[] }): unknown[] {
  return lines.map((line) => (JSON.parse(line) as { latency_ns?: number }).latency_ns)
}

test('a capture is read from a file, a gzip file, several files and standard input', async () => {
  using folder = new TempFolder('sniff')
  const file = folder.at('sample.pcap')
  writeFileSync(file, pcap(sampleCapture()))
  writeFileSync(folder.at('sample.pcap.gz'), gzipSync(pcap(sampleCapture())))
  const expected = await sniff([file])
  assert.deepEqual([expected.status, expected.stderr, expected.lines.length], [0, ACCOUNT, 22])
  assert.deepEqual(await sniff([folder.at('sample.pcap.gz')]), expected)
  assert.deepEqual(await sniff(['-'], pcapng(sampleCapture(), { resolution: 9 })), expected)

  const [first, second] = [folder.at('1.pcap'), folder.at('2.pcap')]
  writeFileSync(first, pcap(sampleCapture().slice(0, 7)))
  writeFileSync(second, pcap(sampleCapture().slice(7)))
  assert.deepEqual(await sniff([first, second]), expected)
})

test('a summary filtered by latency still names the channel', async () => {
  const { lines } = await sniff(['summary', '-', 'latency > 50ms'], pcap(sampleCapture()))
  assert.ok(lines.some((line) => line.startsWith('orders/billing ')))
})

test('captures are merged by time, in whatever order they are given', async () => {
  using folder = new TempFolder('merged')
  const whole = folder.at('whole.pcap')
  writeFileSync(whole, pcap(sampleCapture()))
  const expected = await sniff([whole])
  const [even, odd, late, empty] = ['even', 'odd', 'late', 'empty'].map((name) => folder.at(name))
  const begin = sampleCapture().slice(0, 20)
  writeFileSync(even!, pcap(begin.filter((_, index) => index % 2 === 0)))
  writeFileSync(odd!, gzipSync(pcapng(begin.filter((_, index) => index % 2 === 1))))
  renameSync(odd!, `${odd}.gz`)
  writeFileSync(late!, pcap(sampleCapture().slice(20)))
  writeFileSync(empty!, pcap([]))
  assert.deepEqual(await sniff([late!, `${odd}.gz`, empty!, even!]), expected)
})

test('packets captured on several machines are reported once', async () => {
  using folder = new TempFolder('machines')
  const [one, other] = [folder.at('one.pcap'), folder.at('other.pcap')]
  writeFileSync(one, pcap(sampleCapture()))
  const expected = await sniff([one])
  for (const late of [3_000, -3_000]) {
    writeFileSync(
      other,
      pcap(sampleCapture().map((packet) => ({ ...packet, at: packet.at + late }))),
    )
    const clock = `--clock-ahead=${other}=${late / 1_000}ms`
    assert.deepEqual((await sniff([clock, other, one])).lines, expected.lines)
    assert.deepEqual(
      latencies(await sniff(['--json', other, one])),
      latencies(await sniff(['--json', one])),
    )
  }
  const wrong = await sniff(['--clock-ahead=third.pcap=1s', other, one])
  assert.match(wrong.stderr, /names third\.pcap, which is not one of the captures/)
})

test('--check-checksums skips packets with a wrong checksum', async () => {
  const packets = sampleCapture().map(({ at, bytes }) => ({ at, bytes: withChecksum(bytes) }))
  const expected = await sniff(['-'], pcap(packets))
  assert.deepEqual(await sniff(['--check-checksums', '-'], pcap(packets)), expected)
  const { bytes, at } = packets[7]!
  const broken = Buffer.from(bytes)
  broken[broken.length - 1]! ^= 1
  // The intact packet follows as a retransmission.
  const { lines, stderr } = await sniff(
    ['--check-checksums', '-'],
    pcap(packets.toSpliced(7, 0, { at, bytes: broken })),
  )
  assert.deepEqual(lines, expected.lines)
  assert.match(stderr, /1 packet with a wrong checksum skipped/)
})

test('a filter selects events', async () => {
  const { lines } = await sniff(
    ['--json', '-', 'latency > 50ms && cmd == "FIN"'],
    pcap(sampleCapture()),
  )
  assert.equal(lines.length, 1)
})

test('a truncated capture is read up to the cut, with a warning', async () => {
  const { status, stderr, lines } = await sniff(['-'], pcap(sampleCapture()).subarray(0, -1))
  assert.deepEqual([status, lines.length], [0, 22])
  assert.match(stderr, /ends in the middle of a packet/)
})

const wrong: readonly (readonly [words: readonly string[], status: number, stderr: RegExp])[] = [
  [['missing.pcap'], 1, /^tsq sniff: missing\.pcap: no such file\n$/],
  [['-', 'topik == "a"'], 2, /topik/],
  [
    ['missing.pcap', '--json', '--for=1s'],
    1,
    /^tsq sniff: --for has no effect when reading a file\n/,
  ],
  [['--port=0'], 2, /must be a port/],
  [['conn'], 2, /missing <number>/],
  [['conn', 'x'], 2, /invalid number "x"/],
]
for (const [words, expected, text] of wrong) {
  test(`tsq sniff ${words.join(' ')}`, async () => {
    const { status, stderr } = await sniff(words, Buffer.alloc(0))
    assert.match(stderr, text)
    assert.equal(status, expected)
  })
}

test('input that is not a capture is refused', async () => {
  const { status, stderr } = await sniff(['-'], Buffer.from('GET / HTTP/1.1 and so on'))
  assert.match(stderr, /^tsq sniff: -: not a pcap or pcapng capture/)
  assert.equal(status, 1)
})
