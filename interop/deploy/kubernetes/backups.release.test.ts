// The backup guide's steps, on the replicated chart.

import assert from 'node:assert/strict'

import { tsqImage } from '../images.ts'
import { GUIDE } from './backup-guide.ts'
import { withRelease } from './release.ts'

const test = withRelease(async () => ({ image: await tsqImage(), isReplicated: true }))

test('back up and restore a pod', (t, release) =>
  release.underLoad(t, 'planned', async () => {
    const node = 'tsq-nsqd-0.tsq-nsqd-pods:4151'
    await release.tsq('channel create notes reader')
    await release.run(`curl -sSf '${node}/pub?topic=notes' -d 'deleted by mistake'`)
    await release.run(GUIDE.backUpPod)
    await release.run(`curl -sSf -X POST '${node}/channel/empty?topic=notes&channel=reader'`)
    await release.run(GUIDE.restorePod)
    await release.run(GUIDE.recreateStatefulSet)
    await release.untilHealthy()
    assert.equal(await release.tsq('tail --channel=reader -n 1 notes'), 'deleted by mistake')
  }))

test('back up and restore the cluster', (t, release) =>
  release.underLoad(t, 'planned', async () => {
    const dueBeforeMs = Date.now()
    await release.run(GUIDE.backUpCluster)
    // A retry of a message from after the backup would be stored again.
    await release.pausePublishing()
    await release.tsq('topic delete --yes invoices')
    assert.match(
      await release.run(`${GUIDE.restoreCluster.trim()} 2>&1`),
      /restored 1 partitioned topic/,
    )
    return { dueBeforeMs }
  }))
