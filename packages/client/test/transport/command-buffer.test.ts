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

void test('a chunk is filled again only once its bytes are sent', () => {
  const random = new Random(2)
  const [sent, unsent, expected]: [Buffer[], Buffer[], Buffer[]] = [[], [], []]
  const chunks = new Set<ArrayBufferLike>()
  const commands = new CommandBuffer({
    write: (parts) => {
      unsent.push(...parts)
      for (const { buffer } of parts) chunks.add(buffer)
      if (random.chance(0.1)) return false
      sent.push(Buffer.concat(unsent.splice(0)))
      return true
    },
    pendingBytes: () => 0,
    writesDone: () => sent.length,
  })
  for (let i = 0; i < 1_000; i++) {
    expected.push(Buffer.alloc(random.between(1, 30_000), i))
    commands.bytes(expected.at(-1)!)
    if (random.chance(0.1)) commands.flush()
  }
  commands.flush()
  assert.ok(Buffer.concat([...sent, ...unsent]).equals(Buffer.concat(expected)))
  assert.ok(chunks.size < 80, `${chunks.size} chunks`)
})
