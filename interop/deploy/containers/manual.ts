// Runs the README and the guides' examples, unchanged, against the broker on an engine's default ports.

import assert from 'node:assert/strict'
import { mkdtempSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

import type * as Examples from '../../../scripts/manual/examples.ts'
import type * as Markdown from '../../../scripts/manual/markdown.ts'
import { buildPythonForLibrary } from '../../build.ts'
import { repositoryFolder } from '../../folders.ts'
import type { Engine } from './engine.ts'

const { GUIDE_EXAMPLES, README_EXAMPLES, runUnchanged, typeCheck } = (await import(
  join(repositoryFolder, 'scripts/dist/manual/examples.js')
)) as typeof Examples
const { codeBlocks } = (await import(
  join(repositoryFolder, 'scripts/dist/manual/markdown.js')
)) as typeof Markdown

/** @param tsq the command that stands for `npx tsq`, as words of a shell. */
export async function followManual(engine: Engine, tsq: string): Promise<void> {
  const project = mkdtempSync(join(engine.folder, 'project-'))
  symlinkSync(join(repositoryFolder, 'node_modules'), join(project, 'node_modules'))
  writeFileSync(join(project, 'topology.toml'), codeBlocks('README.md', 'toml')[0]!)
  const commands = codeBlocks('README.md', 'sh')
    .join('')
    .replaceAll(/^npm .*$/gm, '')
    .replaceAll('npx tsq', () => tsq)
  const printed = await engine.run('bash', '-euc', `cd "$0"\n${commands}`, project)
  assert.match(printed, /changes made/)
  // The guides start without the README's settings.
  await engine.run('sh', '-c', `${tsq} topic delete --yes orders`)

  const folder = join(project, 'examples')
  const examples = [...README_EXAMPLES, ...GUIDE_EXAMPLES]
  typeCheck(folder, [...new Set(examples.filter(({ isTyped }) => isTyped).map(({ page }) => page))])
  await runUnchanged(folder, examples, (file) => engine.spawnStoppable(process.execPath, file))
  await runPythonWorker(engine, tsq)
}

async function runPythonWorker(engine: Engine, tsq: string): Promise<void> {
  await engine.run(
    'sh',
    '-c',
    `${tsq} topic delete --yes mail && ${tsq} pub mail '{"to":"eve@example.com"}'`,
  )
  const library = `PYTHONPATH=${join(repositoryFolder, 'clients/python/src')}`
  const script = join(repositoryFolder, 'examples/http-workers/worker.py')
  const worker = engine.spawnStoppable('env', library, await buildPythonForLibrary(), script)
  let output = ''
  for (const stream of [worker.stdout, worker.stderr])
    stream.on('data', (bytes: Buffer) => (output += bytes.toString()))
  try {
    await engine.shows(async () => output, /^mail to eve@example\.com$/m)
  } finally {
    worker.kill()
  }
}
