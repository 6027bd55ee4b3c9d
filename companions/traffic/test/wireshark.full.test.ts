// contrib/wireshark/nsq.lua, as tshark uses it.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { Conversation, START } from './support/conversation.ts'
import { pcap } from './support/files.ts'
import { onEthernet, type Packet } from './support/packets.ts'
import { frame, IDS, message, sampleCapture } from './support/sample-capture.ts'
import { tsharkMissing } from './support/tshark.ts'

const SCRIPT = path.resolve(import.meta.dirname, '../../../../contrib/wireshark/nsq.lua')

/** The values of fields, in the order of the capture. */
function valuesIn(packets: readonly Packet[], fields: readonly string[], filter = ''): string[] {
  using folder = new TempFolder('wireshark')
  const file = folder.at('capture.pcap')
  writeFileSync(file, pcap(packets))
  const wanted = fields.flatMap((field) => ['-e', field])
  const args = ['-X', `lua_script:${SCRIPT}`, '-r', file, '-Y', filter || 'nsq', '-T', 'fields']
  const output = execFileSync('tshark', [...args, ...wanted], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
  })
  return output.split(/[\n\t,]/).filter((value) => value !== '')
}

const skip = tsharkMissing()

test('commands and messages have their fields', { skip }, () => {
  const fields = ['nsq.command', 'nsq.topic', 'nsq.channel', 'nsq.id', 'nsq.attempts']
  const expected =
    `IDENTIFY SUB orders billing RDY ${IDS[0]} 1 ${IDS[1]} 2 TOUCH ${IDS[0]} ` +
    `FIN REQ ${IDS[0]} ${IDS[1]} FIN ${IDS[1]}`
  assert.equal(valuesIn(sampleCapture().slice(12), fields).join(' '), expected)
})

test('a filter finds messages by their attempts', { skip }, () => {
  assert.deepEqual(valuesIn(sampleCapture(), ['nsq.id'], 'nsq.attempts > 1'), [IDS[1]])
})

test('commands and frames that span segments are reassembled', { skip }, () => {
  const conversation = new Conversation().open()
  const say = (by: 'client' | 'nsqd', bytes: Buffer): void => {
    for (let at = 0; at < bytes.length; at += 7) conversation.say(by, bytes.subarray(at, at + 7))
  }
  say('client', Buffer.from('  V2SUB orders billing\nRDY 5\n'))
  say('nsqd', Buffer.concat([frame(0, 'OK'), message(IDS[0], 'x'.repeat(50), 1, START)]))
  say('client', Buffer.from(`FIN ${IDS[0]}\n`))
  const values = valuesIn(onEthernet(conversation.segments), ['nsq.command', 'nsq.id', 'nsq.text'])
  assert.deepEqual(values, ['SUB', 'RDY', 'OK', IDS[0], 'FIN', IDS[0]])
})
