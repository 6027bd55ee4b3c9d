import assert from 'node:assert/strict'
import { test } from 'node:test'

import { OK_FRAME, SendBuffer } from '../../src/session/send-buffer.ts'
import type { Transport } from '../../src/session/transport.ts'

test('messages queued behind an unfinished write are released once, after they are written', () => {
  const written: (() => void)[] = []
  const transport = {
    pendingBytes: 0,
    write: (_: unknown, done: () => void) => written.push(done),
  } as unknown as Transport
  const sendBuffer = new SendBuffer(transport, {
    onFlushed: () => undefined,
    onPublishFailed: () => undefined,
    onRefused: () => undefined,
  })
  sendBuffer.reply(OK_FRAME)
  sendBuffer.flush()
  let released = 0
  sendBuffer.push(Buffer.from('message'), { release: () => (released += 1) })
  sendBuffer.flush()
  written.shift()!()
  assert.equal(released, 0)
  written.shift()!()
  assert.equal(released, 1)
})
