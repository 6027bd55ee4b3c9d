// Applies one mutant at a time to a copy of the build, and checks that its test fails: npm run test:mutants
// To run only those whose names contain one of some words: npm run test:mutants -- <word>...
//
// Each test runs as it does in `.ci/run`, with the default seed and number of scenarios.

import { once } from 'node:events'
import { copyFileSync, cpSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { createInterface } from 'node:readline'
import { parseArgs } from 'node:util'

import { TempFolder } from '@tsq/testing'

import { forwardSignals, spawnGroup } from '../test-runner/process-groups.ts'
import { Progress } from '../test-runner/progress.ts'
import { compiledPathOf } from '../test-runner/suites.ts'
import type { Mutant } from './mutant.ts'
import { MUTANTS, mutate } from './mutants.ts'

const ROOT = path.resolve(import.meta.dirname, '../../..')
const PACKAGES = path.join(ROOT, 'packages')
/** A mutant may hang, which the test runner would report as a failure too. */
const TEST_TIMEOUT_MS = 300_000

type Outcome = 'passed' | 'failed' | 'timed out'

/** The copy has packages of its own, and shares all other modules. */
function copyTo(folder: string): void {
  for (const name of ['package.json', 'packages', 'docs']) {
    cpSync(path.join(ROOT, name), path.join(folder, name), { recursive: true })
  }
  const modules = path.join(folder, 'node_modules')
  mkdirSync(path.join(modules, '@tsq'), { recursive: true })
  for (const name of readdirSync(path.join(ROOT, 'node_modules'))) {
    if (name === '@tsq' || name.startsWith('.')) continue
    const isOurs = name === 'tsq'
    const target = isOurs ? path.join(folder, 'packages') : path.join(ROOT, 'node_modules')
    symlinkSync(path.join(target, name), path.join(modules, name))
  }
  for (const name of readdirSync(PACKAGES)) {
    symlinkSync(path.join(folder, 'packages', name), path.join(modules, '@tsq', name))
  }
}

/** Stops at the first failure in the file. */
async function runTest(folder: string, source: string): Promise<Outcome> {
  const child = spawnGroup(process.execPath, ['--test-reporter=tap', compiledPathOf(source)], {
    cwd: folder,
    stdio: ['ignore', 'pipe', 'ignore'],
    timeout: TEST_TIMEOUT_MS,
    killSignal: 'SIGKILL',
  })
  let hasFailure = false
  createInterface({ input: child.stdout! }).on('line', (line) => {
    if (!/^\s*not ok /.test(line)) return
    hasFailure = true
    child.kill('SIGKILL')
  })
  await once(child, 'exit')
  if (child.killed && !hasFailure) return 'timed out'
  return child.exitCode === 0 ? 'passed' : 'failed'
}

async function runMutant(folder: string, mutant: Mutant): Promise<Outcome> {
  const file = path.join(folder, 'packages', mutant.file)
  writeFileSync(file, mutate(PACKAGES, mutant))
  const outcome = await runTest(folder, mutant.caughtBy)
  copyFileSync(path.join(PACKAGES, mutant.file), file)
  return outcome
}

/** Prints one line, and sets the exit code unless the outcome is the expected one. */
async function check(
  progress: Progress,
  name: string,
  run: () => Promise<Outcome>,
  isExpected: (outcome: Outcome) => boolean,
): Promise<void> {
  if (progress.hasPassed(name)) return
  const startMs = performance.now()
  const outcome = await run()
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1)
  if (isExpected(outcome)) progress.pass(name)
  else process.exitCode = 1
  const verdict = isExpected(outcome) ? 'ok' : 'not ok'
  process.stdout.write(`${verdict} - ${name}: the test ${outcome} (${seconds} s)\n`)
}

const { values, positionals: words } = parseArgs({
  allowPositionals: true,
  options: { resume: { type: 'string' } },
})
const mutants = MUTANTS.filter(
  ({ name }) => words.length === 0 || words.some((word) => name.includes(word)),
)
if (mutants.length === 0) {
  process.stderr.write(`no mutant's name contains ${words.join(' or ')}\n`)
  process.exit(2)
}

forwardSignals()
const progress = new Progress(values.resume)
using folder = new TempFolder('mutants')
copyTo(folder.path)
for (const mutant of mutants) {
  const run = (): Promise<Outcome> => runMutant(folder.path, mutant)
  await check(progress, mutant.name, run, (outcome) => outcome !== 'passed')
}
// A test that also fails without a mutant proves nothing.
for (const test of new Set(mutants.map(({ caughtBy }) => caughtBy))) {
  const run = (): Promise<Outcome> => runTest(folder.path, test)
  await check(progress, `${test} without a mutant`, run, (outcome) => outcome === 'passed')
}
