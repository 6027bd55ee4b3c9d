// Submits the chart to a real kube-apiserver on loopback. No pod runs, since there is no kubelet.
// Needs helm, etcd, kube-apiserver and kubectl: node interop/dist/deploy/api-server.js

import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'

import { findFreePort, makeCertificates, TempFolder, until } from '@tsq/testing'

import { NAMESPACE, renderYaml, REPLICATED } from './helm.ts'

const RELEASES = {
  single: [],
  replicated: [REPLICATED, '--set=monitoring.enabled=true'],
  external: [
    REPLICATED,
    '--set=replication.servers={tls://nats:4222},antiAffinity=preferred,nsqd.storageClass=fast',
    '--set=nsqd.secrets={nats,tls},nsqadmin.secrets={tls},image.pullSecrets[0].name=registry',
  ],
}

using folder = new TempFolder('kube')
const [etcdPort, peerPort, port] = [
  await findFreePort(),
  await findFreePort(),
  await findFreePort(),
]
const etcd = `http://127.0.0.1:${etcdPort}`
const { cert, key, ca } = makeCertificates()
writeFileSync(folder.at('tokens'), 'test,admin,1,system:masters\n')

function kubectl(input: string, ...args: readonly string[]): string {
  const server = [
    `--server=https://127.0.0.1:${port}`,
    `--certificate-authority=${ca}`,
    '--token=test',
  ]
  const own = [
    '--kubeconfig=/dev/null',
    `--cache-dir=${folder.at('cache')}`,
    '--warnings-as-errors',
  ]
  return execFileSync('kubectl', [...server, ...own, ...args], {
    input,
    encoding: 'utf8',
    stdio: 'pipe',
  })
}

function isReady(): boolean {
  try {
    return kubectl('', 'get', '--raw=/readyz') === 'ok'
  } catch {
    return false
  }
}

/** Stands in for a definition of the Prometheus Operator, and accepts any contents. */
function definitionOf(kind: string): string {
  const [group, plural] = ['monitoring.coreos.com', `${kind.toLowerCase()}s`]
  const schema = {
    openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
  }
  return JSON.stringify({
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${plural}.${group}` },
    spec: {
      group,
      scope: 'Namespaced',
      names: { kind, plural },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  })
}

const children: ChildProcess[] = [
  spawn(
    'etcd',
    [
      `--data-dir=${folder.at('etcd')}`,
      `--listen-client-urls=${etcd}`,
      `--advertise-client-urls=${etcd}`,
      `--listen-peer-urls=http://127.0.0.1:${peerPort}`,
    ],
    { stdio: 'ignore' },
  ),
  spawn(
    'kube-apiserver',
    [
      `--etcd-servers=${etcd}`,
      '--bind-address=127.0.0.1',
      '--advertise-address=127.0.0.1',
      '--endpoint-reconciler-type=none',
      `--secure-port=${port}`,
      `--tls-cert-file=${cert}`,
      `--tls-private-key-file=${key}`,
      `--token-auth-file=${folder.at('tokens')}`,
      `--service-account-key-file=${cert}`,
      `--service-account-signing-key-file=${key}`,
      '--service-account-issuer=https://127.0.0.1',
      '--service-cluster-ip-range=10.96.0.0/24',
    ],
    { stdio: 'ignore' },
  ),
]
const exits = children.map((child) => once(child, 'exit'))
try {
  await until('kube-apiserver is ready', isReady, { timeoutMs: 180_000, everyMs: 2_000 })
  console.log(kubectl('', 'version'))
  kubectl('', 'create', 'namespace', NAMESPACE)
  // The upgrade hook's pod needs it, and no controller runs to create it.
  kubectl('', 'create', `--namespace=${NAMESPACE}`, 'serviceaccount', 'default')
  // Workloads that violate the strictest Pod Security Standard cause a warning, and so an error.
  kubectl('', 'label', 'namespace', NAMESPACE, 'pod-security.kubernetes.io/warn=restricted')
  for (const kind of ['PodMonitor', 'PrometheusRule'])
    kubectl(definitionOf(kind), 'create', '--filename=-')
  kubectl('', 'wait', '--for=condition=Established', 'crd', '--all')
  for (const [release, values] of Object.entries(RELEASES)) {
    const create = ['create', `--namespace=${NAMESPACE}`, '--validate=strict', '--filename=-']
    console.log(kubectl(renderYaml(release, ...values), ...create))
  }
} finally {
  for (const child of children) child.kill('SIGKILL')
  await Promise.all(exits)
}
