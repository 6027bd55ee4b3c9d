// The chart, installed as `tsq` in a cluster of its own, with a load on it.

import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { repositoryFolder } from '../../folders.ts'
import { type Image, natsImage } from '../images.ts'
import { Cluster, WAIT } from './cluster.ts'
import type { Report, Request } from './load.ts'
import { kubernetesMissing } from './tools.ts'

/** The load runs for this long before an action, and after it. */
const MARGIN_MS = 4_000
/** This checkout's, since the image may be of a previous release. */
const TSQ = `${repositoryFolder}/node_modules/.bin/tsq`
/** For one node with two cores. */
const SMALL =
  'antiAffinity=preferred,nsqd.resources.requests.cpu=100m,nats.resources.requests.cpu=100m'

export interface Installation {
  readonly chart?: string
  readonly image: Image
  readonly isReplicated: boolean
  /** To be upgraded to. */
  readonly otherImages?: readonly Image[]
}

export interface Outcome {
  /** Messages that were acknowledged later may be missing, since a backup from then was restored. */
  readonly dueBeforeMs?: number
}

/** Helm's arguments for a variant of the chart and an image. */
export function chartArguments({
  chart = 'deploy/helm/tsq',
  image,
  isReplicated,
}: Installation): string {
  const [repository, tag] = image.name.split(':')
  const variant = isReplicated ? `--values=${chart}/replicated.yaml --set=${SMALL}` : ''
  return `${chart} ${variant} --set-string=image.repository=${repository},image.tag=${tag}`
}

export class Release implements AsyncDisposable {
  readonly cluster = new Cluster()
  #load: ChildProcess | undefined

  async install(installation: Installation): Promise<void> {
    const { image, isReplicated, otherImages = [] } = installation
    const images = [image, ...otherImages, ...(isReplicated ? [await natsImage()] : [])]
    await this.#keepingLogs(async () => {
      await this.cluster.start(images.map(({ archive }) => archive))
      await this.run(`helm install tsq ${chartArguments(installation)} --wait`)
      await this.untilHealthy()
      const settings = 'order_by=json:/customer dedupe_by=json:/id dedupe_for=1h'
      await this.tsq(`topic set invoices ${isReplicated ? 'partitions=6' : ''} ${settings}`)
      for (const topic of ['invoices', 'orders']) {
        for (const name of ['live', 'archive']) await this.tsq(`channel create ${topic} ${name}`)
      }
    })
    const log = openSync(this.cluster.at('logs/load.log'), 'a')
    const command = [process.execPath, join(import.meta.dirname, 'load.js')]
    this.#load = this.cluster.spawn(command, ['ignore', log, log, 'ipc'])
    closeSync(log)
  }

  run(command: string): Promise<string> {
    return this.cluster.run(command)
  }

  tsq(words: string): Promise<string> {
    return this.run(`${TSQ} ${words} --lookupd-http-address=tsq-nsqd-pods:4151`)
  }

  /** Runs a `ctr task` command on a pod's container, behind the back of Kubernetes. */
  async task(command: string, pod: string): Promise<void> {
    const id = await this.run(
      `kubectl get pod ${pod} -o 'jsonpath={.status.containerStatuses[0].containerID}'`,
    )
    await this.run(`ctr --namespace=k8s.io task ${command} ${id.replace('containerd://', '')}`)
  }

  /** Kills a pod's container, and waits until kubelet has started it again. */
  async kill(pod: string): Promise<void> {
    const count = 'jsonpath={.status.containerStatuses[0].restartCount}'
    const restarts = Number(await this.run(`kubectl get pod ${pod} -o '${count}'`))
    await this.task('kill --signal=KILL', pod)
    await this.run(`kubectl wait pod/${pod} --for='${count}=${restarts + 1}' --timeout=4m`)
  }

  /** Waits until every pod is ready and of the current revision, and all nodes have found each other. */
  async untilHealthy(): Promise<void> {
    // A pod that is being deleted still counts as ready.
    await this.cluster.untilSucceeds(`
      kubectl rollout status statefulsets,deployments --timeout=4m
      kubectl get pods -l statefulset.kubernetes.io/pod-name -o json | jq -e 'all(.items[];
        .metadata.deletionTimestamp == null and .status.containerStatuses[0].ready)'`)
    const replicas = await this.run(
      "kubectl get statefulset tsq-nsqd -o 'jsonpath={.spec.replicas}'",
    )
    for (let i = 0; i < Number(replicas); i++) {
      await this.cluster.untilSucceeds(
        `curl -sSf -m 5 tsq-nsqd-${i}.tsq-nsqd-pods:4151/metrics | grep -x 'nsqd_gossip_members ${replicas}'`,
      )
    }
  }

  /** Runs an action under load, and checks that nothing was lost, stored twice or delivered out of order. */
  async underLoad(
    t: TestContext,
    kind: 'planned' | 'fault',
    action: () => Promise<Outcome | void>,
  ): Promise<void> {
    await this.#keepingLogs(async () => {
      await this.#ask({ type: 'publish', isPlanned: kind === 'planned' })
      await sleep(MARGIN_MS)
      const outcome = await action()
      await this.untilHealthy()
      await sleep(MARGIN_MS)
      const { violations, ...figures } = (await this.#ask({ type: 'check', ...outcome }))!
      t.diagnostic(JSON.stringify(figures))
      assert.deepEqual(violations, [])
      assert.ok(figures.acknowledged > 0)
      // It fails if there is an error or a warning.
      await this.cluster.untilSucceeds(`${TSQ} status --lookupd-http-address=tsq-nsqd-pods:4151`)
    })
  }

  async pausePublishing(): Promise<void> {
    await this.#ask({ type: 'pause' })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (process.env['TSQ_KEEP_LOGS']) console.log(`logs are in ${await this.cluster.saveLogs()}`)
    await this.cluster[Symbol.asyncDispose]()
  }

  async #ask(request: Request): Promise<Report | null> {
    this.#load!.send(request)
    const signal = AbortSignal.timeout(WAIT.timeoutMs)
    const [{ reply }] = await once(this.#load!, 'message', { signal })
    return reply
  }

  async #keepingLogs(work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (cause) {
      const logs = await this.cluster.saveLogs()
      throw new Error(`${(cause as Error).message}\nlogs are in ${logs}`, { cause })
    }
  }
}

/** Returns a `test` whose bodies share one release. The first that runs installs it, so that each can be run by name. */
export function withRelease(
  installation: () => Promise<Installation>,
): (name: string, body: (t: TestContext, release: Release) => Promise<void>) => void {
  let release: Release | undefined
  let installed: Promise<void> | undefined
  let hasFailed = false
  const install = async (): Promise<void> => {
    const wanted = await installation()
    release = new Release()
    await release.install(wanted)
  }
  after(() => release?.[Symbol.asyncDispose]())
  return (name, body) =>
    void test(name, { skip: kubernetesMissing() }, async (t) => {
      // A failed action leaves the release in an unknown state.
      if (hasFailed) {
        await release?.[Symbol.asyncDispose]()
        release = installed = undefined
      }
      hasFailed = true
      await (installed ??= install())
      await body(t, release!)
      hasFailed = false
    })
}
