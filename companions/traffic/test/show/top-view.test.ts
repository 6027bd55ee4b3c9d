import assert from 'node:assert/strict'
import { test } from 'node:test'

import { plain } from '@tsq/daemon/command'

import { TopView } from '../../src/show/top-view.ts'
import { Sniffer } from '../../src/sniffer.ts'
import { pcap } from '../support/files.ts'
import { PORTS } from '../support/collected.ts'
import { sampleCapture } from '../support/sample-capture.ts'

test('rates cover the last interval, and the table is redrawn in place', () => {
  let now = 0
  const written: string[] = []
  const terminal = { rows: 40, paint: plain, write: (text: string) => void written.push(text) }
  const view = new TopView(terminal, () => now)
  const options = { ports: PORTS, keptBytes: 0, decapsulate: false }
  const sniffer = new Sniffer(options, (event) => view.event(event))
  view.refresh(sniffer.packets)
  sniffer.newReader().write(pcap(sampleCapture()))
  now = 500_000
  view.refresh(sniffer.packets)
  assert.equal(written.length, 0)
  now = 1_000_000
  view.refresh(sniffer.packets)
  assert.match(written[0]!, /^orders +3 +2 +17 B/m)
  assert.match(written[0]!, /^orders\/billing +2 +1 +2 +1/m)
  now = 3_000_000
  view.refresh({ packets: 0, bytes: 0, lost: 7 })
  assert.ok(written[1]!.startsWith('\u001B[6A\r\u001B[J'))
  assert.match(written[1]!, /^orders +0 +0 +0 B/m)
  assert.match(written[1]!, /7 packets lost/)
})
