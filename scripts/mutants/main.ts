// Applies one mutant at a time to a copy of the build, and checks that its test fails.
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
import { PACKAGE_FOLDERS, PACKAGE_GROUPS, packagePath } from '../workspaces.ts'
import { changedSince } from './changed.ts'
import type { Mutant } from './mutant.ts'
import { MUTANTS, mutate } from './mutants.ts'

const USAGE = `Usage: npm run test:mutants -- [--resume=<file>] [--since=<commit>] [<word>...]

Runs the mutants whose names contain one of the words, or all of them.

  --resume=<file>   skip what is listed there, and add each check that passes
  --since=<commit>  only those whose source file or test file has changed since
`
const ROOT = path.resolve(import.meta.dirname, '../../..')
const TEST_TIMEOUT_MS = 300_000

/** Only a test that reports a failure has caught a mutant. A crash or a timeout may have any cause. */
interface Outcome {
  readonly kind: 'passed' | 'failed' | 'crashed' | 'timed out'
  /** The title of the test that failed. */
  readonly title?: string
}

/** The copy has packages of its own, and shares all other modules. */
function copyTo(folder: string): void {
  for (const name of ['package.json', ...PACKAGE_GROUPS, 'docs', 'contrib']) {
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
  for (const [name, one] of PACKAGE_FOLDERS) {
    symlinkSync(path.join(folder, one), path.join(modules, '@tsq', name))
  }
}

/** Stops at the first failure in the file. */
async function runTest(folder: string, source: string): Promise<Outcome> {
  const child = spawnGroup(process.execPath, ['--test-reporter=tap', compiledPathOf(source)], {
    cwd: folder,
    env: { ...process.env, TSQ_SEED: '1', TSQ_SCENARIOS: undefined },
    stdio: ['ignore', 'pipe', 'ignore'],
    timeout: TEST_TIMEOUT_MS,
    killSignal: 'SIGKILL',
  })
  let title: string | undefined
  createInterface({ input: child.stdout! }).on('line', (line) => {
    title ??= /^\s*not ok \d+ - (.*)/.exec(line)?.[1]
    if (title !== undefined) child.kill('SIGKILL')
  })
  await once(child, 'close')
  if (title !== undefined) return { kind: 'failed', title }
  if (child.killed) return { kind: 'timed out' }
  return { kind: child.exitCode === 0 ? 'passed' : 'crashed' }
}

async function runMutant(folder: string, mutant: Mutant): Promise<Outcome> {
  const file = path.join(folder, packagePath(mutant.file))
  writeFileSync(file, mutate(ROOT, mutant))
  const outcome = await runTest(folder, mutant.caughtBy)
  copyFileSync(path.join(ROOT, packagePath(mutant.file)), file)
  return outcome
}

/** Prints one line, and sets the exit code unless the outcome is the expected one. Returns whether it is. */
async function check(
  progress: Progress,
  name: string,
  expected: Outcome['kind'],
  run: () => Promise<Outcome>,
): Promise<boolean> {
  if (progress.hasPassed(name)) return true
  const startMs = performance.now()
  const { kind, title } = await run()
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1)
  const isExpected = kind === expected
  if (isExpected) progress.pass(name)
  else process.exitCode = 1
  const subject = title === undefined ? 'the test' : `"${title}"`
  process.stdout.write(
    `${isExpected ? 'ok' : 'not ok'} - ${name}: ${subject} ${kind} (${seconds} s)\n`,
  )
  return isExpected
}

const { values, positionals: words } = parseArgs({
  allowPositionals: true,
  options: { help: { type: 'boolean' }, resume: { type: 'string' }, since: { type: 'string' } },
})
if (values.help) {
  process.stdout.write(USAGE)
  process.exit(0)
}
const unknown = words.find((word) => !MUTANTS.some(({ name }) => name.includes(word)))
if (unknown !== undefined) {
  process.stderr.write(`no mutant's name contains "${unknown}"\n\n${USAGE}`)
  process.exit(2)
}
const named = MUTANTS.filter(
  ({ name }) => words.length === 0 || words.some((word) => name.includes(word)),
)
const mutants = values.since === undefined ? named : changedSince(ROOT, values.since, named)
process.stdout.write(`# ${mutants.length} of ${MUTANTS.length} mutants\n`)

forwardSignals()
const progress = new Progress(values.resume)
using folder = new TempFolder('mutants')
copyTo(folder.path)
for (const test of new Set(mutants.map(({ caughtBy }) => caughtBy))) {
  // A test that also fails without a mutant proves nothing.
  const control = (): Promise<Outcome> => runTest(folder.path, test)
  if (!(await check(progress, `${test} without a mutant`, 'passed', control))) continue
  for (const mutant of mutants.filter(({ caughtBy }) => caughtBy === test)) {
    await check(progress, mutant.name, 'failed', () => runMutant(folder.path, mutant))
  }
}
