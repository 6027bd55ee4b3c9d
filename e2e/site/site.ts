// Builds the manual's site and serves it, with the commands that a contributor uses.

import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'

import { until } from '@tsq/testing'

const repository = path.resolve(import.meta.dirname, '../../..')

export const OUTPUT = path.join(repository, 'site/dist/www')

export interface Preview {
  /** Ends with a slash. */
  readonly url: string
  stop(): Promise<void>
}

export function run(command: string, ...args: string[]): void {
  const options = { cwd: repository, encoding: 'utf8', timeout: 600_000 } as const
  const { status, stdout, stderr } = spawnSync(command, args, options)
  assert.equal(status, 0, `${command} ${args.join(' ')}\n${stdout}${stderr}`)
}

export async function startPreview(): Promise<Preview> {
  const server = spawn(process.execPath, ['site/preview.js', '0'], {
    cwd: repository,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const ended = once(server, 'exit')
  let printed = ''
  server.stdout.on('data', (bytes: Buffer) => (printed += bytes.toString()))
  await until('the preview prints its address', () => printed.endsWith('\n'), { timeoutMs: 30_000 })
  return {
    url: /http:\S+/.exec(printed)![0],
    async stop() {
      server.kill()
      await ended
    },
  }
}

/** The number of times that `marker` begins a line, for each page of the manual where it does, by the page's address. */
export function pagesWith(marker: string): Map<string, number> {
  const files = readdirSync(path.join(repository, 'docs'), { recursive: true, encoding: 'utf8' })
  const counts = new Map<string, number>()
  for (const file of ['README.md', ...files.map((name) => `docs/${name}`)]) {
    if (!file.endsWith('.md')) continue
    const lines = readFileSync(path.join(repository, file), 'utf8').split('\n')
    const count = lines.filter((line) => line.trimStart().startsWith(marker)).length
    if (count > 0) counts.set(file.replace('README.md', '').replace(/\.md$/, '.html'), count)
  }
  return counts
}
