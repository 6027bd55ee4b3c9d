// Searches every kind of output for secrets.

import assert from 'node:assert/strict'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { batch, sized, TempFolder } from '@tsq/testing'

import { Conversation, START } from '../support/conversation.ts'
import { pcap } from '../support/files.ts'
import { onEthernet, type Packet } from '../support/packets.ts'
import { frame, IDS, message } from '../support/sample-capture.ts'
import { runVerb } from '../support/verbs.ts'

const PASSWORD = 'correct-horse-battery'
const CARD = '4111222233334444'
const BODY = JSON.stringify({ name: 'ann', card: { number: CARD } })

function withBody(command: string, body: string | Uint8Array): Buffer {
  return Buffer.concat([Buffer.from(`${command}\n`), sized(body)])
}

/** A client authenticates, publishes and consumes. The card number also appears in a body that is not JSON. */
function conversation(): readonly Packet[] {
  const traffic = new Conversation({ stepUs: 200 }).open()
  traffic.say('client', Buffer.concat([Buffer.from('  V2'), withBody('AUTH', PASSWORD)]))
  traffic.say('nsqd', frame(0, '{"identity":"ann"}'))
  traffic.say('client', withBody('PUB orders', BODY)).say('nsqd', frame(0, 'OK'))
  traffic.say('client', withBody('PUB orders', `card ${CARD}`)).say('nsqd', frame(0, 'OK'))
  traffic.say('client', withBody('MPUB orders', batch([BODY, BODY]))).say('nsqd', frame(0, 'OK'))
  traffic.say('client', 'SUB orders billing\nRDY 1\n').say('nsqd', frame(0, 'OK'))
  traffic.say('nsqd', message(IDS[0], BODY, 1, START)).say('client', `FIN ${IDS[0]}\n`)
  return onEthernet(traffic.close().segments)
}

function forms(secret: string): readonly string[] {
  const bytes = Buffer.from(secret)
  return [secret, bytes.toString('hex'), bytes.toString('base64').replace(/=*$/, '').slice(0, -1)]
}

async function written(...words: readonly string[]): Promise<string> {
  const { stdout, stderr, status } = await runVerb(words)
  assert.equal(status, 0, stderr)
  return stdout + stderr
}

test('AUTH secrets and redacted fields appear in no output', async () => {
  using folder = new TempFolder('masking')
  const file = folder.at('talk.pcap')
  writeFileSync(file, pcap(conversation()))
  const hide = '--redact=card.number'
  const lines = [
    [hide, file],
    [hide, '--json', file],
    [hide, '--json', '--body=100000', file],
    [hide, file, `body contains "${CARD.slice(0, 4)}"`],
    ['summary', hide, file],
    ['summary', hide, '--json', file],
    ['summary', hide, '--html', file],
    ['conn', hide, '1', file],
    ['trace', hide, IDS[0], file],
    ['trace', hide, '--json', IDS[0], file],
  ]
  for (const words of lines) {
    const output = await written('sniff', ...words)
    assert.ok(output.includes('orders'))
    for (const secret of [...forms(PASSWORD), ...forms(CARD)]) assert.ok(!output.includes(secret))
  }
  // Control: without --redact the search finds it.
  assert.ok((await written('sniff', file)).includes(CARD))
})

test('a recording omits AUTH secrets and is readable only by its owner', async () => {
  using folder = new TempFolder('masking')
  const [file, recording] = [folder.at('talk.pcap'), folder.at('talk.tsqrec')]
  writeFileSync(file, pcap(conversation()))
  const output = await written('record', `--output=${recording}`, file)
  const bytes = readFileSync(recording, 'latin1')
  assert.ok(bytes.includes(CARD))
  for (const secret of forms(PASSWORD)) assert.ok(!(bytes + output).includes(secret))
  assert.equal(statSync(recording).mode & 0o777, 0o600)
})
