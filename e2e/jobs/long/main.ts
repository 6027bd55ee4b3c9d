// Running jobs through an upgrade of their nsqd:
// node e2e/dist/jobs/long/main.js <folder of an older tsq that is built>

import { throughUpgrade } from './one-node.ts'

const [older] = process.argv.slice(2)
if (older === undefined) {
  process.stderr.write('usage: node e2e/dist/jobs/long/main.js <folder of an older tsq>\n')
  process.exit(1)
}
for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
  const runs = await throughUpgrade(older, signal)
  process.stdout.write(`${signal}: all jobs finished, in ${runs} runs\n`)
}
