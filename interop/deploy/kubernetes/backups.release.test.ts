// The backup guide's steps, on the replicated chart.

import assert from 'node:assert/strict'

import { tsqImage } from '../images.ts'
import { GUIDE } from './backup-guide.ts'
import { withRelease } from './release.ts'

const test = withRelease(async () => ({ image: await tsqImage(), isReplicated: true }))

test('back up and restore the cluster', (t, release) =>
  release.underLoad(t, 'planned', async () => {
    const dueBeforeMs = Date.now()
    await release.run(GUIDE.backUpCluster)
    // A retry of a message from after the backup would be stored again.
    await release.pausePublishing()
    for (const topic of ['invoices', 'orders']) await release.tsq(`topic delete --yes ${topic}`)
    // The running consumers create the topics again.
    const restored = await release.run(`${GUIDE.restoreCluster.trim()} --replace --yes 2>&1`)
    assert.match(restored, /restored 2 replicated topics/)
    return { dueBeforeMs }
  }))
