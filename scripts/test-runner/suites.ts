// Finds the test files and assigns each to exactly one suite.

import { readdirSync } from 'node:fs'
import path from 'node:path'

import { costOf, SLOW } from './costs.ts'
import type { Cost } from './schedule.ts'

const SUITES = ['quick', 'full', 'interop'] as const
export type Suite = (typeof SUITES)[number]

/** Paths are relative to the repository root. */
export interface TestFile extends Cost {
  readonly source: string
  readonly compiled: string
  readonly suite: Suite
}

/** In the quick suite although they are slow or end-to-end: the simulator, a killed process and the released API. */
const ALWAYS_QUICK = [
  'packages/nsqd/test/simulation/simulation',
  'e2e/order/sigkill',
  'e2e/compatibility/surface',
]

function suiteOf(name: string): Suite {
  if (name.startsWith('interop/')) return 'interop'
  if (ALWAYS_QUICK.includes(name)) return 'quick'
  return name.startsWith('e2e/') || name.endsWith('.full') || name in SLOW ? 'full' : 'quick'
}

function nameOf(source: string): string {
  return source.slice(0, -'.test.ts'.length)
}

export function isSuite(name: string): name is Suite {
  return SUITES.includes(name as Suite)
}

function sourcesIn(root: string, folder: string): string[] {
  return readdirSync(path.join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    if (/^(\.|dist$|node_modules$)/.test(entry.name)) return []
    const source = `${folder}/${entry.name}`
    if (entry.isDirectory()) return sourcesIn(root, source)
    return source.endsWith('.test.ts') ? [source] : []
  })
}

/** Lists sources instead of `dist/`, where the output of a renamed or deleted test stays behind. */
export function findTests(root: string): TestFile[] {
  return ['packages', 'scripts', 'bench', 'e2e', 'interop']
    .flatMap((folder) => sourcesIn(root, folder))
    .map((source) => ({
      source,
      compiled: source.replace(/^(packages\/[^/]+|[^/]+)\/(.*)\.ts$/, '$1/dist/$2.js'),
      suite: suiteOf(nameOf(source)),
      ...costOf(nameOf(source)),
    }))
}
