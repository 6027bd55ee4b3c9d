// --state files from versions that decoded each capture by itself, and both sides of a NAT.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { TestNsqd } from '../nsq/support/nsqd.ts'
import { producer } from '../support/decoded.ts'
import { pcap } from '../support/files.ts'
import { onEthernet, V4 } from '../support/packets.ts'
import { runVerb } from '../support/verbs.ts'

test('a state file with the old numbering of captures resumes where it stopped', async () => {
  await using nsqd = await TestNsqd.start()
  using folder = new TempFolder('replay')
  const address = nsqd.process.tcpAddress
  const [files, state] = [[folder.at('a.pcap'), folder.at('b.pcap')], folder.at('state')] as const
  const { segments } = producer(['a1', 'a2', 'a3'])
  const inside = onEthernet(segments, { ...V4, nsqd: [172, 17, 0, 2] })
  writeFileSync(files[0], pcap(onEthernet(segments).flatMap((one, at) => [one, inside[at]!])))
  const other = { ...V4, client: [10, 0, 0, 8], clientPort: 50_000 }
  writeFileSync(files[1], pcap(onEthernet(producer(['b1', 'b2', 'b3']).segments, other)))
  const choice = ['mirror', null, null, [], [], 1, null, ['ok', 'unknown'], '', 0, 0]
  const replay = JSON.stringify({ files, targets: [{ address }], choice })
  const done = { [`${address} 0 0`]: [[1, 4]], [`${address} 0 1`]: [[1, 1]] }
  writeFileSync(state, JSON.stringify({ replay, done }))

  // The second run has nothing left to publish.
  for (let run = 0; run < 2; run++) {
    const command = await runVerb(['replay', `--to=${address}`, `--state=${state}`, ...files])
    assert.equal(command.status, 0, command.stderr)
    const { messages } = JSON.parse(await nsqd.process.get('/peek?topic=orders')) as {
      messages: readonly { body_base64: string }[]
    }
    const bodies = messages.map((message) => atob(message.body_base64))
    assert.deepEqual(bodies.toSorted(), ['a3', 'a3', 'b2', 'b3'])
  }
})
