import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { captureOf, conversationOf, get, reply, sniffed } from '../../http/support.ts'
import { runVerb } from '../../support/verbs.ts'

const STREAM = [
  get('/events'),
  'HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nTransfer-Encoding: chunked\r\n\r\n9\r\ndata: 1\n\n\r\n',
]

test('an event stream lasts until its connection closes, and not only until its last event', () => {
  const { segments } = conversationOf(STREAM, { stepUs: 0 }).pause(9e6).close()
  const { beganAt, endedAt } = sniffed(segments).exchanges[0]!.response!
  assert.equal(endedAt - beganAt, 9e6)
})

test('--accept-unreplayable accepts a stream that outlasts the capture, but no lost packet', async () => {
  using folder = new TempFolder('ends')
  const statusOf = async (capture: Buffer, ...flags: string[]) => {
    writeFileSync(folder.at('capture'), capture)
    const common = '--protocol=http --dry-run --strict --baseline=http://127.0.0.1:1'.split(' ')
    return (await runVerb(['replay', folder.at('capture'), ...common, ...flags])).status
  }
  const open = captureOf(conversationOf(STREAM).segments)
  assert.equal(await statusOf(open), 1)
  assert.equal(await statusOf(open, '--accept-unreplayable'), 0)
  const { segments } = conversationOf([get('/a'), reply('a'), get('/b'), reply('b')]).close()
  assert.equal(await statusOf(captureOf(segments.toSpliced(4, 1)), '--accept-unreplayable'), 1)
})
