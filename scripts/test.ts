// Runs the tests of every package, or those under the folders given: node scripts/dist/test.js packages/nsqd
//
// Node 20's runner takes no globs, so the files are listed here.

import { spawn } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import path from 'node:path'

const root = path.resolve(import.meta.dirname, '../..')
const FILE_LIMIT_MS = 600_000

function testFiles(folder: string): string[] {
  if (!existsSync(folder)) return []
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.test.js'))
    .map((file) => path.join(folder, file))
    .toSorted()
}

function defaultFolders(): string[] {
  const packages = readdirSync(path.join(root, 'packages')).map((name) => `packages/${name}`)
  return [...packages, 'e2e', 'bench', 'scripts']
}

const given = process.argv.slice(2)
const folders = given.length > 0 ? given : defaultFolders()
const files = folders.flatMap((folder) => testFiles(path.join(root, folder, 'dist')))
if (files.length === 0) {
  process.stderr.write(`no tests under ${folders.join(', ')}; run "npm run build" first\n`)
  process.exit(1)
}
// Many tests wait for something most of the time, so that one file at a time would leave two cores idle.
const together = `--test-concurrency=${Math.max(3, availableParallelism() - 1)}`
// A test that fails may leave a client open, and its file would never end. Long forms name their folder, and take hours.
const limit = given.length > 0 ? [] : [`--test-timeout=${FILE_LIMIT_MS}`]
const reporter = path.join(import.meta.dirname, 'failures-last.js')
const told = process.stdout.isTTY
  ? []
  : [`--test-reporter=${reporter}`, '--test-reporter-destination=stdout']
const child = spawn(process.execPath, ['--test', together, ...limit, ...told, ...files], {
  cwd: root,
  stdio: 'inherit',
})
child.on('exit', (code) => process.exit(code ?? 1))
