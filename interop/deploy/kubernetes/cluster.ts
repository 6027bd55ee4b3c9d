// A Kubernetes cluster of one node, in namespaces of its own and without a route outside. See node/start.sh.

import { type ChildProcess, execFile, spawn, type StdioOptions } from 'node:child_process'
import { once } from 'node:events'
import {
  appendFileSync,
  copyFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'

import { makeCertificates, TempFolder, until } from '@tsq/testing'

import { repositoryFolder } from '../../folders.ts'
import { NAMESPACE } from '../helm.ts'
import { NODE_FILES, TOOLS, writePauseImage } from './tools.ts'

/** Ends a wait that is stuck. Nothing is expected to take nearly this long. */
export const WAIT = { timeoutMs: 240_000, everyMs: 2_000 }
/** Longer than Helm's own timeout. */
const COMMAND_MS = 360_000
/** Nothing provisions volumes, and none is used twice. */
const VOLUMES = 24

const ENVIRONMENT = {
  PATH: [
    `${TOOLS}/bin`,
    `${TOOLS}/containerd/usr/bin`,
    dirname(process.execPath),
    process.env['PATH'],
  ].join(':'),
  HOME: '/run/cluster',
  KUBECONFIG: '/run/cluster/kubeconfig.yaml',
  // Trades memory for CPU time in the control plane.
  GOGC: '400',
}

export class Cluster implements AsyncDisposable {
  readonly #folder = new TempFolder('kubernetes')
  readonly #node: ChildProcess
  readonly #exit: Promise<unknown>
  /** The host's id of the node's process 1. */
  #pid = ''

  constructor() {
    const { cert, key, ca } = makeCertificates()
    copyFileSync(cert, this.at('server.pem'))
    copyFileSync(key, this.at('server.key'))
    copyFileSync(ca, this.at('ca.pem'))
    copyFileSync(join(NODE_FILES, 'kubeconfig.yaml'), this.at('kubeconfig.yaml'))
    mkdirSync(this.at('logs'))
    symlinkSync(join(TOOLS, 'lib/cni'), this.at('cni'))
    symlinkSync(join(repositoryFolder, 'deploy'), this.at('deploy'))
    // Detached, so that it can still clean up after a signal has ended this process group.
    this.#node = spawn(join(NODE_FILES, 'isolate.sh'), [this.#folder.path], {
      env: ENVIRONMENT,
      stdio: ['pipe', 'pipe', 'inherit'],
      detached: true,
    })
    this.#exit = once(this.#node, 'exit')
  }

  /** @param images archives in the format of `docker save`. */
  async start(images: readonly string[]): Promise<void> {
    for await (this.#pid of createInterface(this.#node.stdout!)) break
    if (this.#pid === '') throw new Error('the node could not be isolated')
    writePauseImage(this.at('pause.tar'))
    await this.untilSucceeds('ctr version')
    for (const archive of [this.at('pause.tar'), ...images]) {
      await this.run(`ctr --namespace=k8s.io images import '${archive}'`)
    }
    await this.untilSucceeds('kubectl wait --for=condition=Ready node/node')
    const volumes = Array.from({ length: VOLUMES }, (_, i) => `volume-${i}`)
    // As on a new ext4 file system.
    for (const name of volumes) {
      mkdirSync(this.at('volumes', name), 0o755)
      mkdirSync(this.at('volumes', name, 'lost+found'), 0o700)
    }
    await this.create(NAMESPACE_RESOURCE, STORAGE_CLASS, ...volumes.map(localVolume))
    await this.run('kubectl wait --for=create serviceaccount/default')
  }

  /** A path in the directory where commands run. It has `deploy`, like the repository. */
  at(...parts: readonly string[]): string {
    return this.#folder.at(...parts)
  }

  /** Runs a shell command on the node, and returns its output. */
  async run(command: string): Promise<string> {
    const words = this.#enter(['bash', '--norc', '-euo', 'pipefail', '-c', command])
    const options = { env: ENVIRONMENT, timeout: COMMAND_MS }
    this.#log(`$ ${command}`)
    try {
      const { stdout, stderr } = await promisify(execFile)('nsenter', words, options)
      this.#log(stdout + stderr)
      return stdout.trim()
    } catch (error) {
      const { stdout, stderr } = error as { stdout: string; stderr: string }
      this.#log(`failed: ${stdout}${stderr}`)
      throw new Error(`${command} failed:\n${stdout}${stderr}`, { cause: error })
    }
  }

  /** Starts a program on the node, where it reaches services and pods by their names. */
  spawn(command: readonly string[], stdio: StdioOptions): ChildProcess {
    return spawn('nsenter', this.#enter(command), { env: ENVIRONMENT, stdio })
  }

  async untilSucceeds(command: string): Promise<void> {
    let failure = ''
    const succeeds = (): Promise<boolean> =>
      this.run(command).then(
        () => true,
        (error: Error) => ((failure = error.message), false),
      )
    await until(command, succeeds, WAIT).catch((cause: unknown) => {
      throw new Error(`still, ${failure}`, { cause })
    })
  }

  async create(...items: readonly object[]): Promise<void> {
    writeFileSync(this.at('list.json'), JSON.stringify({ apiVersion: 'v1', kind: 'List', items }))
    await this.run('kubectl create --filename=list.json')
  }

  /** Saves the logs of the node and of all pods so far, with the events, and returns the folder. */
  async saveLogs(): Promise<string> {
    // If these fail, commands.log says why.
    await Promise.allSettled([
      this.run('kubectl get pods,pvc,pdb,statefulsets --output=wide >logs/resources.txt'),
      this.run('kubectl events >logs/events.txt'),
    ])
    const saved = mkdtempSync(join(tmpdir(), 'tsq-kubernetes-logs-'))
    cpSync(this.at('logs'), saved, { recursive: true })
    return saved
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#node.stdin!.end()
    await this.#exit
    this.#folder[Symbol.dispose]()
  }

  #log(text: string): void {
    appendFileSync(this.at('logs/commands.log'), `${new Date().toISOString()} ${text.trim()}\n`)
  }

  #enter(command: readonly string[]): string[] {
    return [`--target=${this.#pid}`, '--net', '--mount', '--pid', '--uts', '--wd', ...command]
  }
}

/** Admits only pods that meet the strictest Pod Security Standard. */
const NAMESPACE_RESOURCE = {
  apiVersion: 'v1',
  kind: 'Namespace',
  metadata: { name: NAMESPACE, labels: { 'pod-security.kubernetes.io/enforce': 'restricted' } },
}

const STORAGE_CLASS = {
  apiVersion: 'storage.k8s.io/v1',
  kind: 'StorageClass',
  metadata: {
    name: 'local',
    annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' },
  },
  provisioner: 'kubernetes.io/no-provisioner',
  volumeBindingMode: 'WaitForFirstConsumer',
}

/** An empty directory that belongs to root. Unlike `hostPath`, a `local` volume gets the pod's `fsGroup`. */
function localVolume(name: string): object {
  const onNode = { key: 'kubernetes.io/hostname', operator: 'In', values: ['node'] }
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name },
    spec: {
      storageClassName: 'local',
      capacity: { storage: '20Gi' },
      accessModes: ['ReadWriteOnce'],
      local: { path: `/run/cluster/volumes/${name}` },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [onNode] }] } },
    },
  }
}
