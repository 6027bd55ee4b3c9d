// Running jobs in a cluster of two releases:
// node e2e/dist/jobs/long/three-nodes-main.js <folder of an older tsq that is built>

import { throughMixedReleases } from './three-nodes.ts'

const [older] = process.argv.slice(2)
if (older === undefined) {
  process.stderr.write(
    'usage: node e2e/dist/jobs/long/three-nodes-main.js <folder of an older tsq>\n',
  )
  process.exit(1)
}
process.stdout.write(`all jobs finished, in ${await throughMixedReleases(older)} runs\n`)
