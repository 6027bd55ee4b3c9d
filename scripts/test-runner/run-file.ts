import { once } from 'node:events'
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import {
  envWithoutExtraCertificates,
  moduleFile,
  REPOSITORY,
  SOURCE_CONDITION,
  TempFolder,
} from '@tsq/testing'

import { spawnGroup } from './process-groups.ts'
import { emptyReport, type Report } from './reporter.ts'
import type { TestFile } from './suites.ts'
import { pathToFileURL } from 'node:url'

const SHARED_PROCESS = moduleFile(import.meta, 'shared-process')
const REPORTER = pathToFileURL(moduleFile(import.meta, 'reporter')).href
/** Without the cache, every process would strip the types of every file again. */
const FROM_SOURCE = {
  NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --conditions=${SOURCE_CONDITION}`,
  NODE_COMPILE_CACHE: path.join(REPOSITORY, 'node_modules/.cache/tests'),
}

type Paths = Pick<TestFile, 'source' | 'entry'>

export interface FileResult extends Report {
  readonly source: string
  /** The process's stdout and stderr, including Node's own test report. */
  readonly output: string
}

interface RunOptions {
  readonly cwd: string
  readonly seed: string
  readonly timeoutMs?: number | undefined
}

/** Runs one file in its own process. */
export async function runFile(file: Paths, options: RunOptions): Promise<FileResult> {
  return (await runFiles([file], options))[0]!
}

/** Runs files in one process. All pass only if each reports tests, none fails, and the process exits with 0. */
export async function runFiles(
  files: readonly Paths[],
  { cwd, seed, timeoutMs }: RunOptions,
): Promise<FileResult[]> {
  using folder = new TempFolder('test-runner')
  writeFileSync(folder.at('report'), '')
  const args = [
    '--test-reporter=spec',
    '--test-reporter-destination=stdout',
    `--test-reporter=${REPORTER}`,
    `--test-reporter-destination=${folder.at('report')}`,
    ...(files.length > 1 ? [SHARED_PROCESS] : []),
    ...files.map(({ entry }) => entry),
  ]
  const mayDownload = files[0]!.source.startsWith('interop/')
  // Set under `node --test`, it would override the reporters.
  const { NODE_TEST_CONTEXT: _, ...env } = mayDownload ? process.env : envWithoutExtraCertificates()
  // A pipe would stay open for as long as any daemon that the test leaks.
  const log = openSync(folder.at('output'), 'a')
  const startMs = performance.now()
  const child = spawnGroup(process.execPath, args, {
    cwd,
    env: { ...env, ...(files[0]!.entry.endsWith('.ts') && FROM_SOURCE), TSQ_SEED: seed },
    stdio: ['ignore', log, log],
    timeout: timeoutMs,
    killSignal: 'SIGKILL',
  })
  closeSync(log)
  await once(child, 'exit')
  const seconds = (performance.now() - startMs) / 1_000

  const output = readFileSync(folder.at('output'), 'utf8')
  const lines = readFileSync(folder.at('report'), 'utf8').split('\n').slice(0, -1)
  const reports = lines.map((line) => JSON.parse(line) as Report)
  const isExitExplained = reports.some(({ failures }) => failures.length > 0)
  const error = output.trimEnd().split('\n').slice(-20).join('\n')
  return files.map(({ source }, i) => {
    const before = reports[i - 1] ?? emptyReport()
    const report = reports[i] ?? { ...emptyReport(), seconds }
    const fail = (name: string): void => void report.failures.push({ name, error })
    const wasRunningAtExit = i === files.length - 1 || i >= reports.length
    if (report.failures.length === 0) {
      if (wasRunningAtExit && child.killed) fail(`timed out after ${timeoutMs} ms`)
      else if (wasRunningAtExit && child.exitCode !== 0 && !isExitExplained)
        fail(`exited with ${child.exitCode ?? child.signalCode}`)
      else if (report.passed + report.skips.length === 0) fail('reported no tests')
    }
    return {
      ...report,
      source,
      output,
      seconds: report.seconds - before.seconds,
      cpuSeconds: Math.max(0, report.cpuSeconds - before.cpuSeconds),
    }
  })
}
