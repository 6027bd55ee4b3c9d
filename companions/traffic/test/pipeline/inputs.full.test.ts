import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { constants, gzipSync } from 'node:zlib'

import { commandMissing } from '@tsq/testing'

import { Sniffer } from '../../src/sniffer.ts'
import { compressed } from '../nsq/support/compressed.ts'
import { Conversation, START } from '../support/conversation.ts'
import { decode, OK, orders, producer, pub } from '../support/decoded.ts'
import { pcap, pcapng } from '../support/files.ts'
import { PORTS } from '../support/collected.ts'
import { onEthernet } from '../support/packets.ts'
import { segmentsOf } from '../support/traffic-segments.ts'

const PACKETS = onEthernet(producer(orders(200)).segments)
const CAPTURE = pcap(PACKETS)

test('rotated files are merged by time, also inside a snappy stream', async () => {
  const turns = [Buffer.from('  V2'), ...orders(200).flatMap((body) => [pub(body), OK])]
  const steps = turns.map((what, index) => {
    const side = index > 0 && index % 2 === 0 ? 'nsqd' : 'client'
    return { connection: 1, side, at: START + index, what } as const
  })
  for (const packets of [PACKETS, onEthernet(segmentsOf(compressed(steps, 'snappy')))]) {
    // The order of a shell's `cap*`.
    const files = [0, 1, 10, 11, 2, 3, 4, 5, 6, 7, 8, 9].map((n) =>
      pcap(packets.slice(35 * n, 35 * n + 35)),
    )
    const { bodies, isComplete } = await decode(files)
    assert.deepEqual([bodies, isComplete], [orders(200), true])
  }
})

test('a truncated gzip file is read up to its end', async () => {
  // It ends between two packets, so only gzip knows.
  const cut = gzipSync(pcap(PACKETS.slice(0, 104)), { finishFlush: constants.Z_SYNC_FLUSH })
  const { bodies, report, isComplete } = await decode([cut])
  assert.deepEqual([bodies, isComplete], [orders(50), false])
  assert.match(report, /cap0: gzip: unexpected end of file; read up to that point/)
})

const damaged = Buffer.concat([pcap(PACKETS.slice(0, 20)), Buffer.alloc(40, 0xff)])
const UNREADABLE: readonly (readonly [string, Buffer, RegExp])[] = [
  ['an empty file', Buffer.alloc(0), /cap0: is empty; skipped/],
  ['a log', Buffer.from('tcpdump: listening on any, link-type LINUX_SLL2'), /cap0: not a pcap/],
  ['a damaged capture', damaged, /cap0: damaged at byte \d+.*; read up to that point/],
  [
    'an unknown link type',
    pcapng(PACKETS.slice(0, 2), { linkType: 147 }),
    /2 packets of unsupported link type 147/,
  ],
]
for (const [name, file, warning] of UNREADABLE) {
  test(`${name} among several files is reported, and the rest is read`, async () => {
    const { bodies, report, isComplete } = await decode([file, CAPTURE])
    assert.deepEqual([bodies, isComplete], [orders(200), false])
    assert.match(report, warning)
  })
}

test('it is an error if no input can be read', async () => {
  await assert.rejects(decode([Buffer.alloc(0)]), /cap0: is empty/)
  await assert.rejects(decode([pcap(PACKETS, { linkType: 147 })]), /unsupported link type 147/)
})

test('gzip is recognised without its suffix', async () => {
  assert.deepEqual((await decode([gzipSync(CAPTURE)])).bodies, orders(200))
})

for (const program of ['zstd', 'lz4']) {
  const skip = commandMissing(program, `apt-get install ${program}`)
  test(`${program} is recognised by content`, { skip }, async (t) => {
    const file = execFileSync(program, ['-c'], { input: CAPTURE })
    const whole = await decode([file])
    assert.deepEqual([whole.bodies, whole.isComplete], [orders(200), true])
    assert.ok(!(await decode([file.subarray(0, -20), CAPTURE])).isComplete)

    const { PATH } = process.env
    t.after(() => void (process.env['PATH'] = PATH))
    process.env['PATH'] = '/nonexistent'
    await assert.rejects(
      decode([file]),
      new RegExp(`not installed.*${program} -dc \\S+cap0 \\| tsq -`),
    )
  })
}

test('a segment that waits for an earlier one survives the reuse of the read buffer', () => {
  const command = pub('the body of a message')
  const conversation = new Conversation().open().say('client', '  V2')
  conversation.say('client', command.subarray(0, 20)).say('client', command.subarray(20))
  const [first, second] = conversation.segments.slice(-2)
  const bodies: string[] = []
  const sniffer = new Sniffer({ ports: PORTS, keptBytes: 100, decapsulate: false }, (event) => {
    if (event.kind === 'pub') bodies.push(Buffer.from(event.body).toString())
  })
  const reader = sniffer.newReader()
  reader.write(pcap(onEthernet(conversation.segments.slice(0, -2))))
  for (const packet of onEthernet([second!, first!])) reader.write(pcap([packet]).subarray(24))
  assert.deepEqual(bodies, ['the body of a message'])
})
