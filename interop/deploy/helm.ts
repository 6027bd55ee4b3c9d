// Renders the chart.

import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

import { commandMissing, TempFolder } from '@tsq/testing'

import { repositoryFolder } from '../folders.ts'

export const CHART = join(repositoryFolder, 'deploy/helm/tsq')
export const REPLICATED = `--values=${CHART}/replicated.yaml`
export const NAMESPACE = 'shop'

export function helmMissing(): string | false {
  return commandMissing('helm', 'see https://helm.sh/docs/intro/install')
}

interface Container {
  readonly command?: readonly string[]
  readonly args: readonly string[]
  readonly env?: readonly { readonly name: string; readonly value?: string }[]
}

/** The fields that the tests read, of any kind of resource. */
export interface Resource {
  readonly kind: string
  readonly metadata: {
    readonly name: string
    readonly annotations?: Readonly<Record<string, string>>
  }
  readonly stringData?: Readonly<Record<string, string>>
  readonly spec: {
    readonly containers?: readonly [Container]
    readonly template?: { readonly spec: { readonly containers: readonly [Container] } }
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
