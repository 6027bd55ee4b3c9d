// Runs the programs of "Go, Python and other languages" as printed, but on ephemeral ports.

import assert from 'node:assert/strict'
import { exec } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

import { DaemonProcess, TempFolder, until } from '@tsq/testing'

import type * as Markdown from '../../scripts/manual/markdown.ts'
import { buildGoFile, buildPython } from '../build.ts'
import { startNsqd } from '../daemons/nsqd.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'

const { codeBlocks } = (await import(
  join(repositoryFolder, 'scripts/dist/manual/markdown.js')
)) as typeof Markdown

const PAGE = 'docs/guides/build/other-languages.md'
const PROGRAMS = [
  { language: 'go', name: 'main.go', prepare: async (file: string) => [await buildGoFile(file)] },
  {
    language: 'python',
    name: 'main.py',
    prepare: async (file: string) => [await buildPython(), file],
  },
]

for (const { language, name, prepare } of PROGRAMS) {
  test(`the guide's ${language} consumer prints and finishes an order`, async (t) => {
    using folder = new TempFolder('guide')
    await using nsqd = await startNsqd({ binary: 'ours' })
    const file = folder.at(name)
    writeFileSync(file, codeBlocks(PAGE, language)[0]!.replace(/127\.0\.0\.1:\d+/, nsqd.tcpAddress))
    const command = await prepareOrSkip(t, () => prepare(file))
    if (command === undefined) return
    await promisify(exec)(codeBlocks(PAGE, 'sh')[0]!.replace(/127\.0\.0\.1:\d+/, nsqd.httpAddress))

    // DaemonProcess reads only standard error.
    await using consumer = new DaemonProcess(['sh', '-c', 'exec "$@" >&2', 'sh', ...command], [])
    const hasPrinted = (): boolean => consumer.output.includes('billed') || !consumer.isRunning
    await until('the consumer prints', hasPrinted, { timeoutMs: 60_000 })
    assert.match(consumer.output, /^billed {"id": 17}$/m)
    await until('the order is finished', async () => {
      const stats = await fetch(`http://${nsqd.httpAddress}/stats?format=json`)
      return (await stats.text()).includes('"finish_count":1,')
    })
  })
}
