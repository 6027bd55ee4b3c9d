import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

const FILES = new URL('../src/backup/files.js', import.meta.url).href
const SCRIPT = `
  const { writerOf } = await import(${JSON.stringify(FILES)})
  const [file, signal] = process.argv.slice(1)
  await writerOf(file)((async function* () {
    yield Buffer.from('first')
    process.kill(process.pid, signal)
    await new Promise((resolve) => setTimeout(resolve, 60_000))
  })())
`

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  test(`a backup that ${signal} ends leaves no file`, () => {
    using folder = new TempFolder('backup')
    const args = ['--input-type=module', '-e', SCRIPT, folder.at('backup'), signal]
    const ended = spawnSync(process.execPath, args, { encoding: 'utf8' })
    assert.equal(ended.signal, signal, ended.stderr)
    assert.deepEqual(readdirSync(folder.path), [])
  })
}
