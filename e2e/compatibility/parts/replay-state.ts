// The `--state` files of two interrupted replays. That of a capture also depends on how its publishes are numbered.
//
// A state file names its input and its target. The fixture has placeholders for both, and is otherwise as it was written.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { type DaemonProcess, TempFolder, until } from '@tsq/testing'

import {
  channelStats,
  createChannel,
  drain,
  spawnTsq,
  startNsqd,
  THIS_CHECKOUT,
  tsq,
} from '../scenario.ts'

const INPUTS = ['traffic.tsqrec', 'traffic.pcap']
const START_SECONDS = 1_700_000_000
/** The replay is interrupted in the pause. */
const PUBLISHES = [
  { seconds: 0, body: 'one' },
  { seconds: 0, body: 'two' },
  { seconds: 60, body: 'three' },
  { seconds: 60, body: 'four' },
]
const SENT = 2
const TCP = { syn: 0x02, ack: 0x10 }

/** One connection to port 4150, as raw IPv4 packets without checksums. */
function capture(): Buffer {
  const parts = [Buffer.from('a1b2c3d40002000400000000000000000000ffff00000065', 'hex')]
  const client = { address: 0xc0_00_02_07, port: 40_001, sequence: 100 }
  const server = { address: 0xc0_00_02_01, port: 4_150, sequence: 500 }
  const send = (from: typeof client, seconds: number, flags: number, text = ''): void => {
    const to = from === client ? server : client
    const packet = Buffer.concat([Buffer.alloc(40), Buffer.from(text, 'latin1')])
    packet.write('450000000000400040060000', 'hex')
    packet.writeUInt16BE(packet.length, 2)
    packet.writeUInt32BE(from.address, 12)
    packet.writeUInt32BE(to.address, 16)
    packet.writeUInt16BE(from.port, 20)
    packet.writeUInt16BE(to.port, 22)
    packet.writeUInt32BE(from.sequence, 24)
    packet.writeUInt32BE(flags === TCP.syn ? 0 : to.sequence, 28)
    packet.set([0x50, flags, 0xff, 0xff], 32)
    from.sequence += text.length + (flags & TCP.syn ? 1 : 0)
    const header = Buffer.alloc(16)
    const fields = [START_SECONDS + seconds, parts.length, packet.length, packet.length]
    for (const [i, field] of fields.entries()) header.writeUInt32BE(field, 4 * i)
    parts.push(header, packet)
  }
  send(client, 0, TCP.syn)
  send(server, 0, TCP.syn | TCP.ack)
  send(client, 0, TCP.ack, '  V2')
  for (const { seconds, body } of PUBLISHES) {
    send(client, seconds, TCP.ack, `PUB orders\n\0\0\0${String.fromCodePoint(body.length)}${body}`)
    send(server, seconds, TCP.ack, '\0\0\0\x06\0\0\0\0OK')
  }
  return Buffer.concat(parts)
}

/** Each input is replayed to the topic of its name. The selection flags are part of what the state file identifies. */
function replayArgs(folder: string, input: string, nsqd: DaemonProcess): string[] {
  const file = path.resolve(folder, input)
  const selection = ['--topics=ord.*', `--map=orders=${input}`, '--filter=bytes < 1KB']
  return ['replay', file, `--to=${nsqd.tcpAddress}`, `--state=${file}.state`, ...selection]
}

function placeholders(folder: string, nsqd: DaemonProcess): [string, string][] {
  return [
    ['<folder>', path.resolve(folder)],
    ['<target>', nsqd.tcpAddress],
  ]
}

function replaceIn(file: string, pairs: readonly (readonly string[])[]): void {
  let text = readFileSync(file, 'utf8')
  for (const [from = '', to = ''] of pairs) {
    assert.ok(text.includes(from), `${from} in ${text}`)
    text = text.replaceAll(from, to)
  }
  writeFileSync(file, text)
}

export async function writeReplayState(release: string, folder: string): Promise<void> {
  const [recording = '', pcap = ''] = INPUTS.map((input) => path.join(folder, input))
  writeFileSync(pcap, capture())
  // The recording names its source, which must not be a path of this machine.
  tsq(release, ['recording', 'cut', `--output=${recording}`, path.basename(pcap)], '', folder)
  using scratch = new TempFolder('fixture')
  await using nsqd = await startNsqd(release, scratch.path)
  for (const input of INPUTS) {
    await createChannel(nsqd, input, 'billing')
    await using replay = spawnTsq(release, replayArgs(folder, input, nsqd))
    await until('the replay is in the pause', async () => {
      assert.ok(replay.isRunning, replay.output)
      return (await channelStats(nsqd, input, 'billing'))?.depth === SENT
    })
    await replay.stop()
    const pairs = placeholders(folder, nsqd).map((pair) => pair.toReversed())
    replaceIn(path.join(folder, `${input}.state`), pairs)
  }
}

export async function checkReplayState(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder)
  for (const input of INPUTS) {
    replaceIn(path.join(folder, `${input}.state`), placeholders(folder, nsqd))
    tsq(THIS_CHECKOUT, [...replayArgs(folder, input, nsqd), '--speed=max'])
    const rest = PUBLISHES.slice(SENT).map(({ body }) => body)
    assert.deepEqual(await drain(nsqd, input, 'billing'), rest, input)
  }
}
