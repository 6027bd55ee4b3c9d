// The chart's default values: one nsqd, without replication.

import assert from 'node:assert/strict'

import { tsqImage } from '../images.ts'
import { GUIDE } from './backup-guide.ts'
import { withRelease } from './release.ts'

const test = withRelease(async () => ({ image: await tsqImage(), isReplicated: false }))

test('the web UI shows the topics', async (_, release) => {
  assert.match(await release.run('curl -sSf tsq-nsqadmin:4171/api/topics'), /invoices/)
})

test('the API server accepts the values for an existing NATS', async (_, release) => {
  const values = [
    'replication.enabled=true,replication.servers={tls://nats:4222},replication.assumeSynced=true,nsqd.storageClass=fast',
    'nsqd.secrets={nats,tls},nsqadmin.secrets={tls},image.pullSecrets={registry}',
  ]
  const created = await release.run(`
    helm template other deploy/helm/tsq --set='${values.join()}' |
      kubectl create --dry-run=server --validate=strict --warnings-as-errors --filename=-`)
  assert.match(created, /statefulset.apps\/other-nsqd created/)
})

test('delete the pod', (t, release) =>
  release.underLoad(t, 'planned', async () => {
    await release.run('kubectl delete pod tsq-nsqd-0')
  }))

test('kill the container', (t, release) =>
  release.underLoad(t, 'fault', () => release.kill('tsq-nsqd-0')))

test('back up and restore the pod', (t, release) =>
  release.underLoad(t, 'planned', async () => {
    const dueBeforeMs = Date.now()
    await release.run(GUIDE.backUpPod)
    // A retry of a message from after the backup would be stored again.
    await release.pausePublishing()
    await release.run(GUIDE.restorePod)
    await release.run(
      `${GUIDE.recreateStatefulSet.trim()} --set='nsqd.extraArgs={${GUIDE.newNodeId}}'`,
    )
    assert.match(await release.run('kubectl logs tsq-nsqd-0'), /ID: 10\b/)
    return { dueBeforeMs }
  }))

// Local volumes cannot grow, so this leaves out the claim.
test('a larger nsqd.storage needs a new StatefulSet, and the pod keeps running', async (_, release) => {
  const upgrade = 'helm upgrade tsq deploy/helm/tsq --reuse-values --set=nsqd.storage=15Gi --wait'
  const uid = "kubectl get pod tsq-nsqd-0 -o 'jsonpath={.metadata.uid}'"
  const before = await release.run(uid)
  await assert.rejects(release.run(upgrade), /updates to statefulset spec/)
  await release.run(`kubectl delete statefulset tsq-nsqd --cascade=orphan && ${upgrade}`)
  await release.untilHealthy()
  assert.equal(await release.run(uid), before)
})

// Last, since the load has no password.
test('with users, clients need a password and the web UI logs in', async (_, release) => {
  const passwordHash = await release.run(
    'echo long-secret | kubectl exec -i tsq-nsqd-0 -- tsq hash-password',
  )
  const users = [
    { name: 'shop', passwordHash, publishTo: ['orders'] },
    { name: 'ui', passwordHash, manage: ['.*'] },
  ]
  await release.run(`
    kubectl create secret generic ui --from-literal=secret=ui:long-secret
    helm upgrade tsq deploy/helm/tsq --reuse-values --wait \\
      --set-json='auth.users=${JSON.stringify(users)}' --set=auth.nsqadminSecret=ui`)
  const publish = 'curl -sSf tsq-nsqd:4151/pub?topic=orders -d one'
  await release.cluster.untilSucceeds(`${publish} --user shop:long-secret`)
  await assert.rejects(release.run(publish), /401/)
  // It has a secret and no logins, so it serves only its own pod.
  const get = `fetch("http://127.0.0.1:4171/api/topics/orders").then((r) => r.text()).then(console.log)`
  await release.cluster.untilSucceeds(
    `kubectl exec deployment/tsq-nsqadmin -- node -e '${get}' | grep archive`,
  )
  await release.cluster.untilSucceeds('! curl -sSf --max-time 5 tsq-nsqadmin:4171/ping')
})
