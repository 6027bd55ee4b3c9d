// Runs test files in parallel, longest first, and prints the results as TAP.

import { randomInt } from 'node:crypto'
import { availableParallelism } from 'node:os'
import path from 'node:path'
import { parseArgs } from 'node:util'

import { describeExcess, findOverBudget } from './test-runner/budget.ts'
import { formatFile, formatSummary, hasFailed } from './test-runner/format.ts'
import { forwardSignals } from './test-runner/process-groups.ts'
import { Progress } from './test-runner/progress.ts'
import { type FileResult, runFiles } from './test-runner/run-file.ts'
import { schedule } from './test-runner/schedule.ts'
import { alone, groupFiles } from './test-runner/sharing.ts'
import { findTests, isSuite, type TestFile } from './test-runner/suites.ts'
import { readTimes, recordTimes, type Time } from './test-runner/times.ts'
import { REPOSITORY } from '@tsq/testing'
import { runStep } from '@tsq/testing/checkout'

const USAGE = `Usage: npm test -- [options] [quick | full | interop | release | <folder> | <file>]...

Runs the quick suite unless something else is named. A folder stands for its files of every suite
but "release". When only suites are named, without --record, short files share processes.
Quick tests run from the source, and all others from the build.

  --build          build first, unless all the files are quick tests; "npm test" passes this
  --explore        use a new random seed instead of TSQ_SEED (default 1)
  --fail-skipped   fail if a test is skipped
  --jobs=<n>       number of cores to keep busy (default: 1.25 times those of this machine)
  --list           print the selected files without running them
  --record         store the time of each passing file in scripts/test-runner/times.tsv
  --resume=<file>  skip the files that are listed there, and add each one that passes
`
const FILE_TIMEOUT_MS = 900_000

function exitWithUsage(message: string): never {
  process.stderr.write(`${message}\n\n${USAGE}`)
  process.exit(2)
}

function parseCommandLine() {
  const flag = { type: 'boolean', default: false } as const
  const jobs = { type: 'string', default: String(availableParallelism() * 1.25) } as const
  try {
    return parseArgs({
      allowPositionals: true,
      options: {
        build: flag,
        explore: flag,
        'fail-skipped': flag,
        help: flag,
        jobs,
        list: flag,
        record: flag,
        resume: { type: 'string' },
      },
    })
  } catch (error) {
    return exitWithUsage((error as Error).message)
  }
}

function select(all: readonly TestFile[], name: string): TestFile[] {
  const target = path.resolve(name)
  const found = all.filter(({ suite, source }) => {
    if (isSuite(name)) return suite === name
    const file = path.join(REPOSITORY, source)
    return file === target || (suite !== 'release' && file.startsWith(target + path.sep))
  })
  if (found.length > 0) return found
  return exitWithUsage(`no *.test.ts file matches "${name}"; a release test needs its full path`)
}

const { values, positionals } = parseCommandLine()
const names = positionals.length > 0 ? positionals : ['quick']
const all = findTests(REPOSITORY)
const selected = [...new Set(names.flatMap((name) => select(all, name)))]
const progress = new Progress(values.resume)
const files = selected.filter(({ source }) => !progress.hasPassed(source))
const jobs = Number(values.jobs)
if (!(jobs > 0)) exitWithUsage(`invalid --jobs "${values.jobs}": expected a positive number`)
const seed = values.explore ? String(randomInt(2, 2 ** 30)) : process.env['TSQ_SEED'] || '1'
if (!/^\d+$/.test(seed))
  exitWithUsage(`invalid TSQ_SEED "${seed}": expected a non-negative integer`)

/** A file that failed or skipped a test did not take its usual time. */
function record(results: readonly FileResult[]): void {
  const measured = results
    .filter((result) => !hasFailed(result) && result.skips.length === 0)
    .map(({ source, seconds, starvedSeconds, cpuSeconds }): [string, Time] => [
      source,
      { seconds: seconds - starvedSeconds, cpuSeconds },
    ])
  recordTimes(
    REPOSITORY,
    all.map(({ source }) => source),
    new Map(measured),
  )
}

function note(text: string): void {
  process.stdout.write(`#\n# ${text}\n`)
}

function printNotes(): void {
  const resumed = selected.length - files.length
  if (resumed > 0) note(`${resumed} more files passed earlier, according to ${values.resume}.`)
  const unrecorded = files.filter(({ isRecorded }) => !isRecorded).length
  if (unrecorded > 0 && !values.record) {
    note(`${unrecorded} files have no recorded time. Run them with --record.`)
  }
  for (const excess of findOverBudget(all, readTimes(REPOSITORY))) {
    if (selected.some(({ source }) => source === excess.source)) note(describeExcess(excess))
  }
  if (positionals.length === 0) {
    const count = all.filter(({ suite }) => suite === 'full').length
    note(`"npm run test:full" runs ${count} more files.`)
  }
}

async function runAll(): Promise<void> {
  // Long runs select their files by path and may take hours.
  const timeoutMs = names.every(isSuite) ? FILE_TIMEOUT_MS : undefined
  if (values.build && files.some(({ suite }) => suite !== 'quick'))
    runStep(REPOSITORY, 'npm', 'run', '--silent', 'build')
  forwardSignals()
  const startMs = performance.now()
  const results: FileResult[] = []
  process.stdout.write(`TAP version 13\n1..${files.length}\n# TSQ_SEED=${seed}\n`)
  const groups =
    names.every(isSuite) && !values.record ? groupFiles(REPOSITORY, files) : files.map(alone)
  await schedule(groups, jobs, async (group) => {
    for (const result of await runFiles(group.files, { cwd: REPOSITORY, seed, timeoutMs })) {
      process.stdout.write(formatFile(result, results.push(result)))
      if (!hasFailed(result) && result.skips.length === 0) progress.pass(result.source)
    }
  })
  if (values.record) record(results)
  printNotes()
  process.stdout.write(formatSummary(results, seed, performance.now() - startMs))
  if (results.some(hasFailed)) process.exitCode = 1
  if (values['fail-skipped'] && results.some(({ skips }) => skips.length > 0)) {
    note('Failed, because tests were skipped.')
    process.exitCode = 1
  }
}

if (values.help) process.stdout.write(USAGE)
else if (values.list) process.stdout.write(files.map(({ source }) => `${source}\n`).join(''))
else await runAll()
