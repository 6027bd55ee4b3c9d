// Runs a release's end-to-end and interop tests against the commands of this checkout.
//
// Those tests start every program from `packages/tsq/bin`, directly or through `node_modules/.bin`. So one symbolic link
// in a copy of the release replaces them all.

import { spawnSync } from 'node:child_process'
import {
  appendFileSync,
  existsSync,
  globSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { parseArgs } from 'node:util'

import { buildClone, cloneCommit, resolveCommit, runStep } from '@tsq/testing/checkout'

const USAGE = `Usage: node scripts/dist/release/old-suites.js [options] <commit | built checkout> [<suite> | <folder> | <file>]...

Runs a release's tests against the commands of this checkout, which must be built. A commit is
cloned and built in a temporary folder; a built checkout is copied there, and stays unchanged.
Test paths are those of the release, and default to "e2e interop packages/tsq companions".

  --libraries  also give the tests this checkout's tsq, @tsq/client and @tsq/memberlist,
               its libraries for Python and Go, and its package to those that install one
  --jobs=<n>   number of CPU-bound files to run at once
  --keep       keep the temporary folder, and print its path
`
const ROOT = path.resolve(import.meta.dirname, '../../..')
const COMMANDS = 'packages/tsq/bin'
const RUNNER = 'scripts/dist/test.js'
/** The other folders run nearly all tests in their own process, and so would test the release against itself. */
const DEFAULT_TESTS = ['e2e', 'interop', 'packages/tsq', 'companions']
const LIBRARIES = {
  'node_modules/tsq': 'packages/tsq',
  'node_modules/@tsq/client': 'packages/client',
  'node_modules/@tsq/memberlist': 'packages/memberlist',
}
/** The tests of the package `tsq` import its public API by this path. */
const ENTRY_POINT = 'packages/tsq/dist/src/index.js'
/** What `npm pack`, pip and Go take. They do not all follow links, so these are copied. */
const PACKAGE = ['package.json', 'dist', 'clients']

class UsageError extends Error {}

function parseCommandLine() {
  const flag = { type: 'boolean', default: false } as const
  try {
    return parseArgs({
      allowPositionals: true,
      options: { help: flag, jobs: { type: 'string' }, keep: flag, libraries: flag },
    })
  } catch (error) {
    throw new UsageError((error as Error).message, { cause: error })
  }
}

function copyCheckout(checkout: string, copy: string): void {
  if (!existsSync(path.join(checkout, RUNNER))) {
    throw new UsageError(`${checkout} is not a built checkout: run "npm ci" in it`)
  }
  // Keeps the relative links in node_modules as they are, so that they point into the copy.
  runStep(ROOT, 'cp', '-a', `${realpathSync(checkout)}/.`, copy)
}

function buildCommit(name: string, copy: string): void {
  const commit = resolveCommit(name)
  if (commit === undefined) throw new UsageError(`"${name}" is neither a folder nor a commit`)
  cloneCommit(commit, copy)
  buildClone(copy)
}

function replaceWithLink(file: string, target: string): void {
  rmSync(file, { recursive: true, force: true })
  symlinkSync(target, file)
}

/** As a user must after an upgrade, if the library needs a newer Go or newer modules. */
function tidyGoModules(copy: string): void {
  for (const file of globSync('{examples,interop}/**/go.mod', { cwd: copy })) {
    const module = path.join(copy, file)
    if (readFileSync(module, 'utf8').includes('/clients/go'))
      runStep(path.dirname(module), 'go', 'mod', 'tidy')
  }
}

/** Returns the exit code. */
function main(): number {
  const { values, positionals } = parseCommandLine()
  if (values.help) {
    process.stdout.write(USAGE)
    return 0
  }
  const [release, ...tests] = positionals
  if (!release) throw new UsageError('name a commit or a built checkout')

  const copy = mkdtempSync(path.join(tmpdir(), 'tsq-release-'))
  try {
    if (existsSync(release)) copyCheckout(release, copy)
    else buildCommit(release, copy)
    const links = {
      [COMMANDS]: COMMANDS,
      ...(values.libraries ? { ...LIBRARIES, [ENTRY_POINT]: ENTRY_POINT } : {}),
    }
    for (const [file, target] of Object.entries(links)) {
      replaceWithLink(path.join(copy, file), path.join(ROOT, target))
    }
    for (const file of values.libraries ? PACKAGE : []) {
      rmSync(path.join(copy, file), { recursive: true, force: true })
      runStep(ROOT, 'cp', '-a', file, copy)
    }
    if (values.libraries) tidyGoModules(copy)
    // The container tests read every file that git lists, which a link to a folder is not.
    appendFileSync(path.join(copy, '.gitignore'), `\n/${COMMANDS}\n`)
    const jobs = values.jobs === undefined ? [] : [`--jobs=${values.jobs}`]
    const args = [RUNNER, ...jobs, ...(tests.length > 0 ? tests : DEFAULT_TESTS)]
    // The programs that the interop tests build are shared with this checkout.
    const cache = path.resolve(process.env['TSQ_INTEROP_CACHE'] ?? `${ROOT}/interop/.cache`)
    const env = { ...process.env, TSQ_INTEROP_CACHE: cache }
    return spawnSync(process.execPath, args, { cwd: copy, env, stdio: 'inherit' }).status ?? 1
  } finally {
    if (values.keep) process.stderr.write(`The release is in ${copy}\n`)
    else rmSync(copy, { recursive: true, force: true })
  }
}

// Ctrl-C also reaches the child process. Outliving it lets this one remove the folder.
process.on('SIGINT', () => undefined)
try {
  process.exitCode = main()
} catch (error) {
  const isUsage = error instanceof UsageError
  process.stderr.write(`${(error as Error).message}\n${isUsage ? `\n${USAGE}` : ''}`)
  process.exitCode = isUsage ? 2 : 1
}
