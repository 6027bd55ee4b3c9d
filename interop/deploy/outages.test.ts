// What the chart does about pods that are down.

import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'

import { commandMissing, TempFolder, until } from '@tsq/testing'

import { helmMissing, render, REPLICATED, type Resource } from './helm.ts'

const withHelm = { skip: helmMissing() }
const withPromtool = {
  skip: helmMissing() || commandMissing('promtool', 'apt-get install prometheus'),
}
const JOB = 'shop/tsq-nsqd'

function alertFor(instance: string): object {
  return {
    exp_labels: { severity: 'critical', job: JOB, instance },
    exp_annotations: {
      summary: `nsqd ${instance} does not answer`,
      next: 'Check that it is running and can be reached.',
      finding: 'UNREACHABLE',
      runbook_url: 'docs/guides/run/troubleshooting.md#clients-cannot-connect',
    },
  }
}

test('NsqdDown fires for a pod that fails and for one that has no target', withPromtool, () => {
  const resources = render('tsq', REPLICATED, '--set=monitoring.enabled=true')
  using folder = new TempFolder('alerts')
  const rules = resources.find(({ kind }) => kind === 'PrometheusRule')!.spec
  writeFileSync(folder.at('rules.yml'), JSON.stringify(rules))
  const values = ['1x20', '1x9 0x10', '1x9 stale']
  const scenario = {
    interval: '1m',
    input_series: values.map((ofPod, i) => ({
      series: `up{job="${JOB}",instance="tsq-nsqd-${i}"}`,
      values: ofPod,
    })),
    alert_rule_test: [
      { eval_time: '9m', alertname: 'NsqdDown' },
      {
        eval_time: '13m',
        alertname: 'NsqdDown',
        exp_alerts: ['tsq-nsqd-1', 'tsq-nsqd-2'].map(alertFor),
      },
    ],
  }
  const file = folder.at('test.yml')
  writeFileSync(file, JSON.stringify({ rule_files: ['rules.yml'], tests: [scenario] }))
  assert.match(execFileSync('promtool', ['test', 'rules', file], { encoding: 'utf8' }), /SUCCESS/)
})

function hookOf(event: string, ...values: readonly string[]): Resource | undefined {
  return render('tsq', ...values).find(
    ({ metadata }) => metadata?.annotations?.['helm.sh/hook'] === event,
  )
}

function upgradeHook(...values: readonly string[]): Resource | undefined {
  return hookOf('pre-upgrade', ...values)
}

test('an upgrade waits only for NATS servers that the chart runs', withHelm, () => {
  const domain = 'tsq-nats-pods.shop.svc.cluster.local'
  assert.deepEqual(upgradeHook(REPLICATED)?.spec.containers?.[0].args, [
    domain,
    ...[0, 1, 2].map((i) => `tsq-nats-${i}.${domain}:8222`),
  ])
  assert.equal(upgradeHook(), undefined)
  assert.equal(
    upgradeHook(REPLICATED, '--set=replication.servers={nats://a},replication.assumeSynced=true'),
    undefined,
  )
})

test(
  'a rollback waits for the NATS servers other than the one that it replaces first',
  withHelm,
  () => {
    const domain = 'tsq-nats-pods.shop.svc.cluster.local'
    assert.deepEqual(hookOf('pre-rollback', REPLICATED)?.spec.containers?.[0].args, [
      domain,
      ...[0, 1].map((i) => `tsq-nats-${i}.${domain}:8222`),
    ])
  },
)

test('an upgrade waits until every NATS server is healthy', withHelm, async (t) => {
  const statuses = [503, 200, 200]
  const addresses: string[] = []
  for (const i of statuses.keys()) {
    const server = createServer(({ url }, response) =>
      response.writeHead(url === '/healthz' ? statuses[i]! : 404).end('catching up'),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.after(() => server.close())
    addresses.push(`127.0.0.1:${(server.address() as AddressInfo).port}`)
  }
  const [, ...script] = upgradeHook(REPLICATED)!.spec.containers![0].command!
  const hook = spawn(process.execPath, [...script, 'localhost', ...addresses])
  t.after(() => hook.kill())
  const closed = once(hook, 'close')
  let output = ''
  hook.stdout.on('data', (text: Buffer) => (output += text.toString()))
  const hasPolledTwice = (): boolean => output.split(`${addresses[0]}: catching up`).length > 2
  await until('a second poll', hasPolledTwice, { timeoutMs: 60_000 })
  statuses[0] = 200
  assert.deepEqual(await closed, [0, null])
})
