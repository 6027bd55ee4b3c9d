import assert from 'node:assert/strict'
import { test } from 'node:test'

import { plain } from '@tsq/daemon/command'

import { HtmlView } from '../../src/show/html-view.ts'
import { SummaryView } from '../../src/show/summary/summary-view.ts'
import { Conversation, START } from '../support/conversation.ts'
import { pcap, pcapng } from '../support/files.ts'
import { onEthernet } from '../support/packets.ts'
import { show } from '../support/render.ts'
import { frame, IDS, message, sampleCapture } from '../support/sample-capture.ts'

function summaryOf(file: Buffer): string {
  const lines: string[] = []
  show(file, new SummaryView((line) => void lines.push(line), plain))
  return lines.join('\n')
}

const EXPECTED = `
2 connections  29 packets, 2.06 kB

topic   messages  publishes  bytes  refused  OK p50     p99     max
orders         3          2   17 B        0  200 µs  200 µs  200 µs

channel         delivered  again  FIN  REQ  timeouts  in flight  RDY full  FIN p50      p99      max  age p50     p99     max
orders/billing          2      1    2    1         0          2       0 %  50.3 ms  50.3 ms  50.3 ms  9.31 ms  9.7 ms  9.7 ms

client         connections  published  delivered  timeouts  errors  FIN mean      max
shop 10.0.0.7            1          3          0         0       0         -        -
bill 10.0.0.7            1          0          2         0       1   50.3 ms  50.3 ms

error         count  latest
E_FIN_FAILED      1  FIN 18a423ccc1669001 failed ID not in flight

delivered most often  attempts  channel
18a423ccc1669001             2  orders/billing
`

test('the summary has tables of topics, channels, clients, errors and redeliveries', () => {
  const [, ...rest] = summaryOf(pcap(sampleCapture())).split(/(?<=^61\.5 ms from \S+ {2})/)
  assert.equal(rest.join(''), EXPECTED.trim())
})

test('the first line reports capture losses', () => {
  const packets = sampleCapture()
  const lost = pcapng(packets.toSpliced(5, 1), { dropped: 1 })
  assert.match(summaryOf(lost).split('\n')[0]!, /1 packet lost, \d+ B not captured/)
})

/** The summary of a consumer with that RDY count and handler time. */
function slowConsumer(ready: number, handlerUs: number): string {
  const conversation = new Conversation({ stepUs: 1 }).open()
  conversation.say('client', '  V2SUB orders slow\n').say('nsqd', frame(0, 'OK'))
  conversation.say('client', `RDY ${ready}\n`)
  for (let n = 0; n < 200; n++) {
    const id = n.toString(16).padStart(16, '0')
    conversation
      .say('nsqd', message(id, 'x', 1, START))
      .pause(handlerUs)
      .say('client', `FIN ${id}\n`)
  }
  return summaryOf(pcap(onEthernet(conversation.segments)))
}

test('a finding names the channel whose handlers are the bottleneck', () => {
  assert.match(
    slowConsumer(1, 10_000),
    /orders\/slow: consumers were at their RDY limit .* handlers are the bottleneck/,
  )
  assert.match(slowConsumer(1, 10_000), / 100 % {2}/)
  assert.doesNotMatch(slowConsumer(2, 10_000), /orders\/slow: /)
})

/** The timeouts of a message that was delivered a minute ago. */
function timeoutsOf(respond: (conversation: Conversation) => void): string {
  const conversation = new Conversation({ stepUs: 1 }).open()
  conversation.say('client', '  V2SUB orders slow\n').say('nsqd', frame(0, 'OK'))
  conversation
    .say('client', 'RDY 1\n')
    .say('nsqd', message(IDS[0], 'x', 1, START))
    .pause(61_000_000)
  respond(conversation)
  conversation.pause(1_000_000).say('nsqd', frame(0, '_heartbeat_'))
  const lines = summaryOf(pcap(onEthernet(conversation.segments))).split('\n')
  const row = lines.find((line) => line.startsWith('orders/slow'))!
  return row.split(/ {2,}/)[5]!
}

test('a message timed out if nsqd refuses its late FIN, or if none came', () => {
  const refusal = frame(1, `E_FIN_FAILED FIN ${IDS[0]} failed ID not in flight`)
  const finish = `FIN ${IDS[0]}\n`
  assert.equal(
    timeoutsOf(() => {}),
    '1',
  )
  assert.equal(
    timeoutsOf((conversation) => conversation.say('client', finish)),
    '0',
  )
  assert.equal(
    timeoutsOf((conversation) => conversation.say('client', finish).say('nsqd', refusal)),
    '1',
  )
})

test('the HTML summary is self-contained and escapes text from the network', () => {
  const conversation = new Conversation().open().say('client', '  V2SUB <b>x</b> y\n')
  conversation.say('nsqd', frame(0, 'OK')).say('nsqd', message(IDS[0], 'x', 1, START))
  conversation.pause(500_000).say('client', `FIN ${IDS[0]}\n`)
  const lines: string[] = []
  show(pcap(onEthernet(conversation.segments)), new HtmlView((line) => void lines.push(line)))
  const page = lines.join('')
  assert.match(page, /delivery to FIN/)
  assert.match(page, /&#60;b&#62;x&#60;\/b&#62;\/y/)
  assert.doesNotMatch(page, /<b>x|<script|https?:|NaN|undefined/)
})

test('an empty capture has no tables', () => {
  assert.equal(summaryOf(pcap([])), '0 connections  0 packets, 0 B')
})
