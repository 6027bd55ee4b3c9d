import { once } from 'node:events'
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs'

import { TempFolder } from '@tsq/testing'

import { spawnGroup } from './process-groups.ts'
import { emptyReport, type Report } from './reporter.ts'
import type { TestFile } from './suites.ts'

export interface FileResult extends Report {
  readonly source: string
  readonly seconds: number
  /** The file's stdout and stderr, including Node's own test report. */
  readonly output: string
}

interface RunOptions {
  readonly cwd: string
  readonly seed: string
  readonly timeoutMs?: number | undefined
}

/** Runs one file in its own process. It passes only if it reports tests, none fails, and it exits with 0. */
export async function runFile(
  { source, compiled }: Pick<TestFile, 'source' | 'compiled'>,
  { cwd, seed, timeoutMs }: RunOptions,
): Promise<FileResult> {
  using folder = new TempFolder('test-runner')
  writeFileSync(folder.at('report'), '')
  const args = [
    '--test-reporter=spec',
    '--test-reporter-destination=stdout',
    `--test-reporter=${new URL('reporter.js', import.meta.url).href}`,
    `--test-reporter-destination=${folder.at('report')}`,
    compiled,
  ]
  // Set under `node --test`, it would override the reporters.
  const { NODE_TEST_CONTEXT: _, ...env } = process.env
  // Only interop tests download anything, and extra certificates slow the start of every Node process.
  if (!source.startsWith('interop/')) delete env['NODE_EXTRA_CA_CERTS']
  // A pipe would stay open for as long as any daemon that the test leaks.
  const log = openSync(folder.at('output'), 'a')
  const startMs = performance.now()
  const child = spawnGroup(process.execPath, args, {
    cwd,
    env: { ...env, TSQ_SEED: seed },
    stdio: ['ignore', log, log],
    timeout: timeoutMs,
    killSignal: 'SIGKILL',
  })
  closeSync(log)
  await once(child, 'exit')
  const seconds = (performance.now() - startMs) / 1_000

  const output = readFileSync(folder.at('output'), 'utf8')
  const json = readFileSync(folder.at('report'), 'utf8')
  const report = json === '' ? emptyReport() : (JSON.parse(json) as Report)
  const fail = (name: string): void => {
    report.failures.push({ name, error: output.trimEnd().split('\n').slice(-20).join('\n') })
  }
  if (report.failures.length === 0) {
    if (child.killed) fail(`timed out after ${timeoutMs} ms`)
    else if (child.exitCode !== 0) fail(`exited with ${child.exitCode ?? child.signalCode}`)
    else if (report.passed + report.skips.length === 0) fail('reported no tests')
  }
  return { ...report, source, seconds, output }
}
