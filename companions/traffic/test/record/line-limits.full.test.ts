import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { splitPieces } from '../../src/record/format/split-pieces.ts'
import { line } from '../replay/http/support.ts'
import { runVerb } from '../support/verbs.ts'

const bytesOf = async (given: Buffer[]) => {
  let bytes = 0
  for await (const [part] of splitPieces(Readable.from(given), Buffer.from('\n'), 'line'))
    bytes += part?.length ?? 0
  return bytes
}

test('a line may have 128 MiB', async () => {
  const pieces = Array<Buffer>(128).fill(Buffer.alloc(1 << 20, 'x'))
  assert.equal(await bytesOf(pieces), 128 << 20)
  await assert.rejects(bytesOf([...pieces, Buffer.from('x')]), /line 1: longer than 128 MiB/)
})

test('lines and HAR files that are not UTF-8 are refused with that cause', async () => {
  using folder = new TempFolder('lines')
  const text = JSON.stringify(line('GET /', 0, { response: { body: 'München' } }))
  for (const bytes of [
    Buffer.from(text, 'latin1'),
    Buffer.from(`\ufeff${text}`, 'utf16le'),
    Buffer.from('{"log":{"entries":[{"comment":"München"}]}}', 'latin1'),
  ]) {
    writeFileSync(folder.at('f'), bytes)
    const { status, stderr } = await runVerb(['recording', 'cat', folder.at('f')])
    assert.equal(status, 1)
    assert.match(stderr, /is not UTF-8 text; save it as UTF-8/)
  }
})
