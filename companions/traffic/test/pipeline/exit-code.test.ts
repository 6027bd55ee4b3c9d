// Which inputs fail a command that has no --strict.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { constants, gzipSync } from 'node:zlib'

import { TempFolder } from '@tsq/testing'

import { publish } from '../replay/support/recorded.ts'
import { decode, orders, producer } from '../support/decoded.ts'
import { pcap, pcapng } from '../support/files.ts'
import { onEthernet } from '../support/packets.ts'
import { runVerb } from '../support/verbs.ts'
import { writeRecording } from '../support/write-recording.ts'

const PACKETS = onEthernet(producer(orders(5)).segments)
const CAPTURE = pcap(PACKETS)
const DAMAGED = Buffer.concat([CAPTURE, Buffer.alloc(40, 0xff)])

function withoutEnd(bytes: Buffer): Buffer {
  return gzipSync(bytes, { finishFlush: constants.Z_SYNC_FLUSH })
}

async function succeeds(...files: readonly Buffer[]): Promise<boolean> {
  return (await decode(files, { isStrict: false })).isComplete
}

test('a damaged capture fails every command, which keeps what it read', async () => {
  using folder = new TempFolder('damaged')
  const [capture, output] = [folder.at('a.pcap'), folder.at('a.tsqrec')]
  writeFileSync(capture, DAMAGED)
  const record = await runVerb(['record', `--output=${output}`, capture])
  const sniff = await runVerb(['sniff', capture])
  const replay = await runVerb(['replay', '--dry-run', capture])
  assert.deepEqual([record.status, sniff.status, replay.status], [1, 1, 1])
  assert.deepEqual((await decode([readFileSync(output)])).bodies, orders(5))
  assert.match(sniff.stdout, /order 4/)
  assert.match(replay.stdout, /orders +5 /)
})

test('an unreadable or damaged file fails the command, even among good ones', async () => {
  const unknownLink = pcapng(PACKETS.slice(0, 2), { linkType: 147 })
  const log = Buffer.from('tcpdump: listening on any, link-type LINUX_SLL2')
  for (const file of [DAMAGED, withoutEnd(CAPTURE), Buffer.alloc(0), log, unknownLink])
    assert.equal(await succeeds(file, CAPTURE), false)
})

test('a truncated file or a lost packet does not fail the command', async () => {
  using folder = new TempFolder('killed')
  const recording = readFileSync(writeRecording(folder.at('a'), [publish(1, 0)]))
  assert.ok(await succeeds(CAPTURE.subarray(0, -1)))
  assert.ok(await succeeds(pcap(PACKETS.toSpliced(6, 1))))
  assert.ok(await succeeds(withoutEnd(recording)))
  assert.ok(!(await succeeds(gzipSync(recording), Buffer.alloc(0))))
})
