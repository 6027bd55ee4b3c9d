import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'

import { TempFolder } from '@tsq/testing'
import { enumerate, FaultyFiles } from '@tsq/testing/file-faults'

import { RecordingFile } from '../../src/record/recording-file.ts'

const BLOCKS = ['one', 'two', 'three'].map((word) => `${word}${'.'.repeat(20)}\n`)

for (const name of ['a.gor', 'a.gor.gz']) {
  test(`whichever call fails, ${name} has whole blocks, and none after a gap`, async () => {
    await enumerate((injector) => {
      using folder = new TempFolder('recording-faults')
      const written: string[] = []
      let hasFailed = false
      const attempt = (work: () => void): void => {
        try {
          work()
        } catch {
          hasFailed = true
        }
      }
      {
        using files = new FaultyFiles(folder.path, injector)
        const options = { source: '', isBare: true, maxBytes: 60, maxAgeMs: 0 }
        attempt(() => {
          const file = new RecordingFile({ path: folder.at(name), ...options })
          // A caller ends its recording with further blocks, also after an error.
          for (const block of BLOCKS) {
            attempt(() => {
              file.write(Buffer.from(block))
              if (file.failure === undefined) written.push(block)
            })
          }
          file.close()
        })
        for (const one of hasFailed ? [] : files.unaffected(() => readdirSync(folder.path))) {
          const content = files.unaffected(() => readFileSync(folder.at(one)))
          assert.deepEqual(
            files.unaffected(() => files.syncedContent(folder.at(one))),
            content,
          )
        }
      }
      const texts = readdirSync(folder.path)
        .toSorted((a, b) => a.length - b.length || a.localeCompare(b))
        .map((one) => readFileSync(folder.at(one)))
        .filter((bytes) => bytes.length > 0 || !injector.refuses('remove'))
        .map((bytes) => (name.endsWith('.gz') ? gunzipSync(bytes) : bytes).toString())
      assert.deepEqual(written, BLOCKS.slice(0, written.length))
      assert.equal(texts.join(''), written.join(''))
      if (written.length < BLOCKS.length) assert.ok(hasFailed, 'a lost block is not reported')
      if (injector.isHarmless) assert.ok(!hasFailed)
    })
  })
}
