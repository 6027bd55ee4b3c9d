// Finds the test files and assigns each to exactly one suite.

import { readdirSync } from 'node:fs'
import path from 'node:path'

import { isInPackage, PACKAGE_GROUPS } from '../workspaces.ts'
import { costOf } from './costs.ts'
import type { Cost } from './schedule.ts'
import { readTimes } from './times.ts'

const SUITES = ['quick', 'full', 'interop', 'release'] as const
export type Suite = (typeof SUITES)[number]

/** Paths are relative to the repository root. */
export interface TestFile extends Cost {
  readonly source: string
  /** The file that Node runs: the source of a quick test, and the compiled form of any other. */
  readonly entry: string
  readonly suite: Suite
  /** Whether its cost was measured. */
  readonly isRecorded: boolean
}

/** A suffix such as `.full.test.ts` names the suite. Without one, the top folder decides. */
export function suiteOf(source: string): Suite {
  if (source.endsWith('.release.test.ts')) return 'release'
  if (source.startsWith('interop/')) return 'interop'
  return source.endsWith('.full.test.ts') || source.startsWith('e2e/') ? 'full' : 'quick'
}

export function compiledPathOf(source: string): string {
  const names = source.replace(/\.ts$/, '.js').split('/')
  return names.toSpliced(isInPackage(source) ? 2 : 1, 0, 'dist').join('/')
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
  const times = readTimes(root)
  return [...PACKAGE_GROUPS, 'scripts', 'bench', 'e2e', 'interop']
    .flatMap((folder) => sourcesIn(root, folder))
    .map((source) => {
      const cost = costOf(source, times.get(source))
      const suite = suiteOf(source)
      return {
        source,
        entry: suite === 'quick' ? source : compiledPathOf(source),
        suite,
        isRecorded: times.has(source),
        ...cost,
      }
    })
}
