import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

const root = path.join(import.meta.dirname, '../../..')
const FOLDERS = ['admin/src', 'tsq/src/status', 'nsqadmin/src/sampler']
/**
 * Codes are built in many ways, so every upper-case string in the files that make findings counts,
 * except one that is only compared with.
 */
const CODE = /(?<=(?<!=== )')[A-Z][A-Z_]{4,}(?=')/g

test('every finding has an entry on the troubleshooting page', () => {
  const sources = FOLDERS.map((name) => path.join(root, 'packages', name))
    .flatMap((folder) =>
      readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((file) =>
        path.join(folder, file),
      ),
    )
    .filter((file) => file.endsWith('.ts'))
    .map((file) => readFileSync(file, 'utf8'))
    .filter((text) => /Finding\b/.test(text))
  const codes = new Set(sources.flatMap((text) => text.match(CODE) ?? []))
  assert.ok(codes.size > 40)
  const page = readFileSync(path.join(root, 'docs/guides/run/troubleshooting.md'), 'utf8')
  assert.deepEqual(
    [...codes].filter((code) => !page.includes(`\`${code}\``)),
    [],
  )
})
