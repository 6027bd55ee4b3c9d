// The chart's values as people type them.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { CHART, helm, helmMissing, renderYaml, REPLICATED } from './helm.ts'

const withHelm = { skip: helmMissing() }
const DIGEST = `sha256:${'0a'.repeat(32)}`

function replicated(values: string): string {
  return renderYaml('tsq', REPLICATED, `--set=${values}`)
}

function warns(values: string): boolean {
  const notes = helm('install', 'tsq', CHART, '--dry-run=client', REPLICATED, `--set=${values}`)
  return notes.includes('WARNING: nats.maxFileStore')
}

test('a pull secret is a name or a reference', withHelm, () => {
  assert.match(
    replicated('image.pullSecrets[0]=one,image.pullSecrets[1].name=two'),
    /imagePullSecrets:\s+- \{"name":"one"}\s+- \{"name":"two"}/,
  )
})

test('an image name that no pod could start from is refused', withHelm, () => {
  for (const values of ['repository=tsq:1', `repository=tsq@${DIGEST}`, `tag=${DIGEST}`]) {
    assert.throws(() => replicated(`image.${values}`), /is not an image name/)
  }
  for (const [repository, tag] of [
    ['registry:5000/tsq', `v1@${DIGEST}`],
    ['tsq@sha256', DIGEST.slice('sha256:'.length)],
  ]) {
    const yaml = replicated(`image.repository=${repository},image.tag=${tag}`)
    assert.ok(yaml.includes(`image: "${repository}:${tag}"`))
  }
})

test('an upgrade with --reuse-values may bring handoverAfter, which is ignored', withHelm, () => {
  assert.doesNotMatch(replicated('replication.handoverAfter=30s'), /--adopt/)
})

test('a value without content is named, unless it is optional', withHelm, () => {
  for (const name of ['clusterDomain', 'image.repository', 'nats.maxFileStore']) {
    assert.throws(() => replicated(`${name}=null`), new RegExp(`${name} is empty`))
  }
  assert.match(replicated('nsqd.config=null,nsqd.secrets=null'), /nsqd.toml: ""/)
})

test('values that an earlier release lacks have their defaults', withHelm, () => {
  // As in an upgrade with --reuse-values.
  const absent = 'replication.standby=null,auth=null,fixedUser=null,nsqadmin.tolerations=null'
  assert.equal(replicated(absent), renderYaml('tsq', REPLICATED))
})

test('the web UI takes a node selector and tolerations', withHelm, () => {
  assert.match(
    replicated('nsqadmin.nodeSelector.pool=web,nsqadmin.tolerations[0].key=web'),
    /nodeSelector: \{"pool":"web"}\s+tolerations: \[\{"key":"web"}]\s+containers:\s+- name: nsqadmin/,
  )
})

test('without fixedUser, no pod names a user or group, and none may run as root', withHelm, () => {
  const ids = /runAsUser|runAsGroup|fsGroup:/
  assert.match(replicated('fixedUser=true'), ids)
  assert.doesNotMatch(replicated('fixedUser=false'), ids)
  assert.match(replicated('fixedUser=false'), /runAsNonRoot: true/)
})

test('a secret that is listed twice is mounted once', withHelm, () => {
  assert.equal(replicated('nsqd.secrets={tls,tls}').split('/etc/tsq/secrets/tls').length, 2)
})

test("a parent chart's condition is accepted, and never ignored", withHelm, () => {
  assert.match(replicated('enabled=true'), /kind: StatefulSet/)
  assert.throws(() => replicated('enabled=false'), /enabled/)
})

test('the notes warn if NATS may store more than its volume holds', withHelm, () => {
  assert.deepEqual(
    ['20Gi', '17G', '0.5Ti', '17G,nats.maxFileStore=16G'].map((size) =>
      warns(`nats.storage=${size}`),
    ),
    [false, true, false, false],
  )
})
