// Renders the chart, and derives the containers that Kubernetes would run from it.

import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

import { commandMissing, TempFolder } from '@tsq/testing'

import { repositoryFolder } from '../folders.ts'
import type { Container } from './container.ts'

export const CHART = join(repositoryFolder, 'deploy/helm/tsq')
export const REPLICATED = `--values=${CHART}/replicated.yaml`
export const NAMESPACE = 'shop'

export function helmMissing(): string | false {
  return commandMissing('helm', 'see https://helm.sh/docs/intro/install')
}

interface Probe {
  readonly httpGet?: { readonly path: string; readonly port: string }
}

interface PodContainer {
  readonly command: readonly string[]
  readonly args?: readonly string[]
  readonly env?: readonly {
    name: string
    value?: string
    valueFrom?: { fieldRef: { fieldPath: string } }
  }[]
  readonly ports: readonly { name: string; containerPort: number }[]
  readonly volumeMounts?: readonly { name: string; mountPath: string }[]
  readonly readinessProbe?: Probe
  readonly livenessProbe?: Probe
  readonly lifecycle?: { preStop: { exec: { command: readonly string[] } } }
}

/** The fields that the tests read, of any kind of resource. */
export interface Resource {
  readonly kind: string
  readonly metadata: {
    readonly name: string
    readonly annotations?: Readonly<Record<string, string>>
  }
  readonly data?: Readonly<Record<string, string>>
  readonly stringData?: Readonly<Record<string, string>>
  readonly spec: {
    readonly containers?: readonly [PodContainer]
    readonly replicas?: number
    readonly serviceName?: string
    readonly selector?: Readonly<Record<string, unknown>>
    readonly volumeClaimTemplates?: readonly { metadata: { name: string } }[]
    readonly template?: {
      readonly metadata: { readonly labels: Readonly<Record<string, string>> }
      readonly spec: {
        readonly containers: readonly [PodContainer]
        readonly securityContext: { runAsUser: number; runAsGroup: number; fsGroup?: number }
        readonly volumes?: readonly { name: string; configMap?: { name: string } }[]
      }
    }
  }
}

export function helm(...args: readonly string[]): string {
  return execFileSync('helm', args, { encoding: 'utf8', stdio: 'pipe' })
}

export function renderYaml(release: string, ...args: readonly string[]): string {
  return helm(
    'template',
    release,
    CHART,
    `--namespace=${NAMESPACE}`,
    '--kube-version=1.28.0',
    ...args,
  )
}

/** Helm also serves as the YAML parser, through a chart that prints its input as JSON. */
export function render(release: string, ...args: readonly string[]): Resource[] {
  using chart = new TempFolder('chart')
  mkdirSync(chart.at('templates'))
  writeFileSync(chart.at('Chart.yaml'), 'apiVersion: v2\nname: json\nversion: 0.0.0\n')
  writeFileSync(chart.at('input'), renderYaml(release, ...args))
  const template =
    '{{ range splitList "\\n---\\n" (.Files.Get "input") }}\n---\n{{ fromYaml . | toJson }}{{ end }}'
  writeFileSync(chart.at('templates/json.yaml'), template)
  const lines = helm('template', chart.path).split('\n')
  return lines.filter((line) => line.startsWith('{')).map((line): Resource => JSON.parse(line))
}

export function containersOf(resources: readonly Resource[]): Container[] {
  return resources
    .filter(({ spec }) => spec?.template !== undefined)
    .flatMap((workload) =>
      Array.from({ length: workload.spec.replicas ?? 1 }, (_, i) => podOf(resources, workload, i)),
    )
}

function podOf(
  resources: readonly Resource[],
  { metadata, spec }: Resource,
  index: number,
): Container {
  const name = `${metadata.name}-${index}`
  const {
    containers: [container],
    securityContext,
    volumes = [],
  } = spec.template!.spec
  const fields: Readonly<Record<string, string>> = {
    'metadata.name': name,
    "metadata.labels['apps.kubernetes.io/pod-index']": String(index),
    'status.podIP': '$(POD_IP)',
  }
  const env: Record<string, string> = {}
  const expand = (text: string): string =>
    text.replaceAll(/\$\((\w+)\)/g, (whole, key: string) => env[key] ?? whole)
  for (const { name: key, value, valueFrom } of container.env ?? []) {
    env[key] = value === undefined ? fields[valueFrom!.fieldRef.fieldPath]! : expand(value)
  }
  const mounts = container.volumeMounts ?? []
  const files = mounts.flatMap(({ name: volume, mountPath }) => {
    const source = volumes.find((one) => one.name === volume)?.configMap?.name
    const data = resources.find(
      (one) => one.kind === 'ConfigMap' && one.metadata.name === source,
    )?.data
    return Object.entries(data ?? {}).map(
      ([file, content]) => [`${mountPath}/${file}`, content] as const,
    )
  })
  const claims = (spec.volumeClaimTemplates ?? []).map((claim) => claim.metadata.name)
  const { labels } = spec.template!.metadata
  const hostNames = resources
    .filter((one) => one.kind === 'Service')
    .filter((service) =>
      Object.entries(service.spec.selector!).every(([key, value]) => labels[key] === value),
    )
    .flatMap(({ metadata: { name: service } }) =>
      service === spec.serviceName ? [service, `${name}.${service}`] : [service],
    )
  const target = ({ httpGet }: Probe = {}): string | undefined =>
    httpGet &&
    `${container.ports.find((port) => port.name === httpGet.port)?.containerPort}${httpGet.path}`
  return {
    name,
    hostNames: hostNames.map((host) => `${host}.${NAMESPACE}.svc.cluster.local`),
    command: [...container.command, ...(container.args ?? [])].map(expand),
    env,
    volumes: mounts
      .filter((mount) => claims.includes(mount.name))
      .map(({ mountPath }) => mountPath),
    files: Object.fromEntries(files),
    user: { uid: securityContext.runAsUser, gid: securityContext.runAsGroup },
    volumeOwner: { uid: 0, gid: securityContext.fsGroup ?? 0 },
    probes: { ready: target(container.readinessProbe), live: target(container.livenessProbe) },
    preStop: container.lifecycle?.preStop.exec.command,
  }
}
