// Loading and optimizing a package's modules takes longer than most of its tests do, so short files share a process.

import { readFileSync } from 'node:fs'
import path from 'node:path'

import { isInPackage } from '../workspaces.ts'
import type { Cost } from './schedule.ts'
import type { TestFile } from './suites.ts'

/** Files that run in one process, one after another. */
export interface Group extends Cost {
  readonly files: readonly TestFile[]
}

/** By the times that its files take alone. */
const MAX_GROUP_SECONDS = 45
const MAX_FILE_SECONDS = 15
const NEEDS_OWN_PROCESS: readonly RegExp[] = [
  // Hooks outside a suite would apply to the other files too.
  /^(before|after)(Each)?\(/m,
  // These change or measure the whole process. `TSQ_` variables only scale a test.
  /(?<!\.)\bprocess\.(?!platform|execPath|pid|env\['TSQ_\w+'\] (\?\?|===))/,
  /(?<!\.)\bmock\.(?!fn\b)/,
  /'node:v8'/,
  // It rebinds the exports of Node's modules, and with them any timers that are mocked meanwhile.
  /\bFaultyFiles\b[^]*'@tsq\/testing\/file-faults'/,
]

export function alone(file: TestFile): Group {
  return { files: [file], seconds: file.seconds, cores: file.cores }
}

function canShare(root: string, { source, suite, seconds }: TestFile): boolean {
  if (!isInPackage(source) || suite === 'release' || seconds > MAX_FILE_SECONDS) return false
  const code = readFileSync(path.join(root, source), 'utf8')
  return !NEEDS_OWN_PROCESS.some((pattern) => pattern.test(code))
}

function together(files: readonly TestFile[]): Group {
  const seconds = files.reduce((sum, file) => sum + file.seconds, 0)
  return { files, seconds, cores: Math.max(...files.map(({ cores }) => cores)) }
}

/** Puts each file into exactly one group, with files of its own package and suite. */
export function groupFiles(root: string, files: readonly TestFile[]): Group[] {
  const groups: Group[] = []
  const filling = new Map<string, Group>()
  for (const file of files) {
    if (!canShare(root, file)) {
      groups.push(alone(file))
      continue
    }
    const name = `${file.suite} ${file.source.split('/')[1]}`
    const group = together([...(filling.get(name)?.files ?? []), file])
    filling.delete(name)
    if (group.seconds < MAX_GROUP_SECONDS) filling.set(name, group)
    else groups.push(group)
  }
  return [...groups, ...filling.values()]
}
