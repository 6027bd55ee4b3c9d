// The replicated chart is scaled, and its pods are evicted.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'

import { tsqImage } from '../images.ts'
import { type Release, withRelease } from './release.ts'

/** `tsq status` warns for this long of a node that has stopped without a drain. */
const AWAITED_MS = 300_000

const test = withRelease(async () => ({ image: await tsqImage(), isReplicated: true }))

/** What `kubectl drain` requests for each pod. */
function eviction(pod: string): string {
  const body = JSON.stringify({
    apiVersion: 'policy/v1',
    kind: 'Eviction',
    metadata: { name: pod },
  })
  return `kubectl create --raw=/api/v1/namespaces/shop/pods/${pod}/eviction --filename=- <<<'${body}'`
}

async function evictAll(release: Release, name: string): Promise<void> {
  await release.cluster.untilSucceeds(eviction(`${name}-0`))
  await assert.rejects(release.run(eviction(`${name}-1`)), /disruption budget/)
  for (const i of [1, 2]) await release.cluster.untilSucceeds(eviction(`${name}-${i}`))
}

function scale(release: Release, replicas: number): Promise<string> {
  return release.run(
    `helm upgrade tsq deploy/helm/tsq --reuse-values --set=nsqd.replicas=${replicas} --wait`,
  )
}

test('scale to four and down to three', (t, release) =>
  release.underLoad(t, 'planned', async () => {
    await scale(release, 4)
    const stats = 'curl -sSf -m 5 tsq-nsqd-3.tsq-nsqd-pods:4151/stats?format=json'
    // Until it leads a partition with a backlog.
    await release.cluster.untilSucceeds(
      `${stats} | jq -e '.topics[] | select(.topic_name == "invoices") | any(.channels[]; .depth > 0)'`,
    )
    await scale(release, 3)
    await release.run('kubectl wait --for=delete pod/tsq-nsqd-3 --timeout=2m')
    await sleep(AWAITED_MS)
  }))

test('evict every pod, as fast as the disruption budgets allow', (t, release) =>
  release.underLoad(t, 'planned', async () => {
    await Promise.all([evictAll(release, 'tsq-nsqd'), evictAll(release, 'tsq-nats')])
  }))
