import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MESSAGE_ID_BYTES, TOKEN_BYTES } from '@tsq/protocol'
import { Random } from '@tsq/testing'

import { CommandBuffer } from '../../src/transport/command-buffer.ts'

void test('the FINs of leases keep every digit, at any alignment and across chunks', () => {
  const random = new Random(1)
  const digits = (length: number): string =>
    Array.from({ length }, () => random.below(16).toString(16)).join('')
  const written: string[] = []
  const commands = new CommandBuffer({
    write: (parts) => {
      written.push(Buffer.concat(parts).toString('latin1'))
      return true
    },
    pendingBytes: () => 0,
    writesDone: () => written.length,
  })
  let expected = ''
  for (let read = 0; read < 50; read++) {
    const [ids, token] = [digits(100), digits(TOKEN_BYTES)]
    const [source, tokenBytes] = [Buffer.from(ids), Buffer.from(token)]
    for (let at = 0; at + MESSAGE_ID_BYTES <= ids.length; at++) {
      commands.finishLease(source, at, tokenBytes)
      expected += `FIN ${ids.slice(at, at + MESSAGE_ID_BYTES)}${token}\n`
    }
  }
  commands.flush()
  assert.equal(written.join(''), expected)
})
