import assert from 'node:assert/strict'
import { PassThrough, Writable } from 'node:stream'
import { suite, test } from 'node:test'

import { Printer } from '../../src/nsq-tail/printer.ts'

const PLAIN = { isTopicShown: false, isPretty: false, isColoured: false }

function* readPieces(stream: PassThrough): Generator<Buffer> {
  for (;;) {
    const piece = stream.read() as Buffer | null
    if (piece === null) return
    yield piece
  }
}

void suite('the printer of nsq_tail', () => {
  void test('prints bodies unchanged, one per line', async () => {
    const stream = new PassThrough()
    const printer = new Printer(stream, PLAIN)
    const body = Buffer.from([0xff, 0x0a, 0x00, 0x41])
    await printer.print('t', body)
    assert.deepEqual(stream.read(), Buffer.from([0xff, 0x0a, 0x00, 0x41, 0x0a]))
  })

  void test('prints the topic and indents JSON on request', async () => {
    const stream = new PassThrough()
    const printer = new Printer(stream, { ...PLAIN, isTopicShown: true, isPretty: true })
    await printer.print('t', Buffer.from('{"a":1}'))
    await printer.print('t', Buffer.from('text'))
    // One read may return only the first piece.
    assert.equal(
      Buffer.concat([...readPieces(stream)]).toString(),
      't | {\n  "a": 1\n}\nt | text\n',
    )
  })

  void test('rejects when the write fails', async () => {
    const stream = new Writable({
      write(_chunk, _encoding, done) {
        done(new Error('no space left'))
      },
    })
    stream.on('error', () => {})
    await assert.rejects(new Printer(stream, PLAIN).print('t', Buffer.from('a')), /no space left/)
  })
})
