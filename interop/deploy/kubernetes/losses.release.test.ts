// The replicated chart loses pods, containers and volumes.

import assert from 'node:assert/strict'

import { tsqImage } from '../images.ts'
import { type Release, withRelease } from './release.ts'

const test = withRelease(async () => ({ image: await tsqImage(), isReplicated: true }))

/** Deletes the claims of pods, and then the pods. */
function deleteWithVolumes(
  release: Release,
  options: string,
  ...pods: readonly string[]
): Promise<string> {
  return release.run(`
    kubectl delete pvc --wait=false ${pods.map((pod) => `data-${pod}`).join(' ')}
    kubectl delete pod ${options} ${pods.join(' ')}`)
}

test('delete a pod', (t, release) =>
  release.underLoad(t, 'planned', async () => {
    await release.run('kubectl delete pod tsq-nsqd-0')
  }))

test('kill the containers of an nsqd and a NATS server', (t, release) =>
  release.underLoad(t, 'fault', async () => {
    await Promise.all([release.kill('tsq-nsqd-2'), release.kill('tsq-nats-2')])
  }))

test('delete a pod with its volume', (t, release) =>
  release.underLoad(t, 'planned', async () => {
    await deleteWithVolumes(release, '', 'tsq-nsqd-1')
  }))

test('lose the pods and volumes of a machine', (t, release) =>
  release.underLoad(t, 'fault', async () => {
    // Frozen, so that they can hand nothing over before they are killed.
    for (const pod of ['tsq-nsqd-0', 'tsq-nats-0']) await release.task('kill --signal=STOP', pod)
    await deleteWithVolumes(release, '--grace-period=1', 'tsq-nsqd-0', 'tsq-nats-0')
  }))

test('lose the NATS quorum for a while', (t, release) =>
  release.underLoad(t, 'fault', async () => {
    const signal = async (name: string): Promise<void> => {
      for (const i of [0, 1]) await release.task(`kill --signal=${name}`, `tsq-nats-${i}`)
    }
    const nsqd = 'pods -l app.kubernetes.io/component=nsqd'
    const containers = `kubectl get ${nsqd} -o 'jsonpath={.items[*].status.containerStatuses[0].containerID}'`
    const before = await release.run(containers)
    await signal('STOP')
    await release.run(`kubectl wait ${nsqd} --for=condition=Ready=false --timeout=4m`)
    await signal('CONT')
    await release.untilHealthy()
    assert.equal(await release.run(containers), before)
  }))

test('delete all pods at once', (t, release) =>
  release.underLoad(t, 'fault', async () => {
    await release.run('kubectl delete pods --all')
  }))
