// The Kubernetes commands of the backup guide, which the tests run as they are printed.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

import { repositoryFolder } from '../../folders.ts'

const guide = readFileSync(join(repositoryFolder, 'docs/guides/run/backups.md'), 'utf8')
const section = guide.slice(guide.indexOf('\n## In Kubernetes\n'))
const blocks = Array.from(section.matchAll(/^```bash\n(.*?)^```$/gms), ([, commands]) => commands!)
assert.equal(blocks.length, 6, 'the guide has other steps than the tests know')

export const GUIDE = {
  backUpPod: blocks[0]!,
  restorePod: blocks[1]! + blocks[2]!,
  recreateStatefulSet: blocks[3]!,
  newNodeId: /`(--node-id=.*?)`/.exec(section)![1]!,
  backUpCluster: blocks[4]!,
  restoreCluster: blocks[5]!,
}
