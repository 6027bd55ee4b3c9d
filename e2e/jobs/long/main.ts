// Running jobs through a rollback and an upgrade:
// node e2e/dist/jobs/long/main.js <folder of an older tsq that is built>

import path from 'node:path'

import { throughRollback } from './one-node.ts'

const [older] = process.argv.slice(2)
if (older === undefined) {
  process.stderr.write('usage: node e2e/dist/jobs/long/main.js <folder of an older tsq>\n')
  process.exit(1)
}
const checkouts = { these: path.resolve(import.meta.dirname, '../../../..'), older }
for (const [name, workers] of Object.entries(checkouts)) {
  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    const runs = await throughRollback(older, workers, signal)
    process.stdout.write(`${name} workers, ${signal}: all jobs finished, in ${runs} runs\n`)
  }
}
