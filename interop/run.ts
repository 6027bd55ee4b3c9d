// Runs the tests one file at a time: each keeps several processes busy, and the message timeouts in
// them are real seconds. What they need is built by the first that asks for it.
import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'

const folder = import.meta.dirname
/** A test that fails may leave a client open, and its file would never end. */
const FILE_LIMIT_MS = 600_000

function passes(file: string): boolean {
  const args = [
    '--test',
    '--test-reporter=spec',
    `--test-timeout=${FILE_LIMIT_MS}`,
    join(folder, file),
  ]
  return spawnSync(process.execPath, args, { stdio: 'inherit' }).status === 0
}

const names = readdirSync(folder, { recursive: true, encoding: 'utf8' })
const files = names.filter((name) => name.endsWith('.test.js')).toSorted()
const failed = files.filter((file) => !passes(file))
// Other people's programs keep their own time, and a machine may stand still for seconds.
if (failed.length > 0) console.log(`\nfailed, and run once more: ${failed.join(', ')}\n`)
const failedTwice = failed.filter((file) => !passes(file))
console.log(`\n${files.length} files, ${failed.length} failed, ${failedTwice.length} of them twice`)
for (const file of failed)
  console.log(`${failedTwice.includes(file) ? 'failed' : 'unsteady'}: ${file}`)
process.exitCode = failedTwice.length > 0 ? 1 : 0
