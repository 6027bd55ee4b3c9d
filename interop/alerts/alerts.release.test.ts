// The shipped alert rules in a real Prometheus. Each incident has its own servers and job, so that their `for` times overlap.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { commandMissing, until } from '@tsq/testing'

import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'
import { Deployment, WAIT } from './deployment.ts'
import { type Incident, INCIDENTS } from './incidents.ts'
import { Prometheus } from './prometheus.ts'

/** An incident lasts at least this long, so that alerts about its symptoms would fire too. */
const INCIDENT_MS = 200_000
const FIRING = { ...WAIT, timeoutMs: 200_000 }
/** Longer than the `for` time of the alerts about outages. */
const RESTARTS_MS = 150_000

const skip =
  commandMissing('prometheus', 'apt-get install prometheus') ||
  (process.getuid?.() !== 0 && 'mounting a small disk needs root')

let lastSetup: Promise<unknown> = Promise.resolve()

/** Starting all servers at once would overload a small machine. */
function inTurn<T>(setUp: () => Promise<T>): Promise<T> {
  const result = lastSetup.then(setUp)
  lastSetup = result.catch(() => undefined)
  return result
}

async function monitor(prometheus: Prometheus, job: string, deployment: Deployment): Promise<void> {
  await prometheus.scrape(
    job,
    deployment.nodes.map(({ httpAddress }) => httpAddress),
  )
  deployment.startLoad()
}

async function expectRecovery(
  prometheus: Prometheus,
  job: string,
  deployment: Deployment,
): Promise<void> {
  await deployment.flows()
  await until('no alert is left', async () => (await prometheus.alerts(job)).length === 0, WAIT)
  const isHealthy = async (): Promise<boolean> => (await deployment.tsq('status')).isOk
  await until('tsq status succeeds', isHealthy, { ...WAIT, everyMs: 15_000 }).catch(
    async (cause: unknown) => {
      throw new Error((await deployment.tsq('status')).output, { cause })
    },
  )
}

async function runIncident(
  t: TestContext,
  prometheus: Prometheus,
  natsProgram: string,
  incident: Incident,
): Promise<void> {
  const job = incident.alert === 'NsqdDown' ? 'nsqd' : incident.alert
  await using deployment = new Deployment(natsProgram)
  const steps = await inTurn(() => incident.setUp(deployment))
  await monitor(prometheus, job, deployment)
  await steps.stage?.()
  await sleep(INCIDENT_MS)
  await until('an alert fires', async () => (await prometheus.fired(job)).length > 0, FIRING)
  const alerts = await prometheus.alerts(job)
  assert.deepEqual(
    alerts.filter(({ state }) => state === 'firing').map(({ labels }) => labels['alertname']),
    [incident.alert],
  )

  const { summary, finding: code } = alerts.find(({ state }) => state === 'firing')!.annotations
  assert.doesNotMatch(summary!, /<error|<no value>/)
  const findings = await deployment.findings()
  t.diagnostic(`${summary} | ${findings.map((one) => `${one.level} ${one.code}`).join(', ')}`)
  const finding = findings.find((one) => one.code === code)
  assert.ok(finding, `tsq status lacks ${code}: ${JSON.stringify(findings)}`)
  assert.match(finding.next, incident.next)

  await steps.cure(finding.next)
  await expectRecovery(prometheus, job, deployment)
  assert.deepEqual(await prometheus.fired(job), [incident.alert])
}

/** It has its own Prometheus, because NsqdDown applies to one job. */
async function runRollingRestart(t: TestContext, natsProgram: string): Promise<void> {
  await using prometheus = await Prometheus.start()
  await using deployment = new Deployment(natsProgram)
  const nats = await inTurn(() => deployment.addCluster(3, 3))
  deployment.consume()
  await monitor(prometheus, 'nsqd', deployment)
  const endMs = performance.now() + RESTARTS_MS
  let machines = 0
  for (; machines < 3 || performance.now() < endMs; machines++) {
    const node = deployment.nodes[machines % 3]!
    await node.end('SIGTERM')
    await nats.servers[machines % 3]!.stop()
    await nats.start()
    await node.restart()
    await deployment.ready(node)
    await deployment.flows()
  }
  await expectRecovery(prometheus, 'nsqd', deployment)
  t.diagnostic(`${machines} restarts, ${deployment.acknowledged.length} messages`)
  assert.deepEqual(await prometheus.fired('nsqd'), [])
}

test(
  'each incident raises one alert, and the printed step cures it',
  { skip, concurrency: true },
  async (t) => {
    const natsProgram = await prepareOrSkip(t, buildNatsServer)
    if (natsProgram === undefined) return
    await using prometheus = await Prometheus.start()
    await Promise.all([
      ...INCIDENTS.map((incident) =>
        t.test(incident.name, (sub) => runIncident(sub, prometheus, natsProgram, incident)),
      ),
      t.test('a rolling restart under load raises none', (sub) =>
        runRollingRestart(sub, natsProgram),
      ),
    ])
  },
)
