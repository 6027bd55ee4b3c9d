import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'
import * as fc from '@tsq/testing/fast-check'

import {
  decodeText,
  MAX_TEXT_FILE_BYTES,
  parseToml,
  readSecretFile,
  readTextFile,
  TextError,
} from '../../src/index.ts'

test('text is decoded exactly, in each encoding that a mark announces', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: 'binary' }), (text) => {
      const marked = `\ufeff${text}`
      const utf16 = () => Buffer.from(marked, 'utf16le')
      for (const bytes of [Buffer.from(marked), utf16(), utf16().swap16()])
        assert.equal(decodeText(bytes, 'it'), text)
    }),
  )
})

test('no byte is ever replaced', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ max: 0xfd }), (given) => {
      const bytes = Buffer.from([0x20, ...given])
      if (Buffer.from(bytes.toString()).equals(bytes))
        assert.equal(decodeText(bytes, 'it'), bytes.toString())
      else assert.throws(() => decodeText(bytes, 'it'), TextError)
    }),
  )
})

test('a file that is not text is refused, with the line and without the content', () => {
  using folder = new TempFolder('text')
  for (const [bytes, subject] of [
    [Buffer.from('a = 1\nb = "München"\n', 'latin1'), 'line 2 of the file'],
    [Buffer.from('secret', 'utf16le'), 'the file'],
    [Buffer.from('\ufeff\ud800a', 'utf16le'), 'the file'],
    [Buffer.from('fffe000061000000', 'hex'), 'the file'],
  ] as const) {
    writeFileSync(folder.at('f'), bytes)
    for (const read of [readTextFile, readSecretFile])
      assert.throws(() => read(folder.at('f')), {
        message: `${subject} is not UTF-8 text; save it as UTF-8`,
      })
  }
})

test('a file may have 16 MiB', () => {
  using folder = new TempFolder('text')
  writeFileSync(folder.at('f'), Buffer.alloc(MAX_TEXT_FILE_BYTES, 'a'))
  assert.equal(readTextFile(folder.at('f')).length, 16 * 1024 * 1024)
  writeFileSync(folder.at('f'), 'a', { flag: 'a' })
  assert.throws(() => readSecretFile(folder.at('f')), /too large: the limit is 16 ?MiB/)
})

test('TOML may be nested 64 levels deep', () => {
  for (const nested of [
    (depth: number) => `a = ${'['.repeat(depth)}${']'.repeat(depth)}`,
    (depth: number) => `a = ${'{a='.repeat(depth)}1${'}'.repeat(depth)}`,
    (depth: number) => `${'a.'.repeat(depth)}a = 1`,
  ]) {
    assert.ok('a' in parseToml(nested(64)))
    for (const depth of [65, 20_000])
      assert.throws(() => parseToml(nested(depth)), /nested too deeply: the limit is 64/)
  }
})

const list = (count: number) => String.raw`b = "\",=\\" # ,,` + `\na = [${'1,'.repeat(count - 3)}1]`

test('TOML may have 250,000 tables and values, whatever its strings and comments contain', () => {
  assert.equal((parseToml(list(250_000))['a'] as unknown[]).length, 249_998)
  assert.throws(() => parseToml(list(250_001)), /too many tables and values: the limit is 250000/)
})
