// Loading a package's modules takes longer than most of its tests do, so short files share a process.

import { readFileSync } from 'node:fs'
import path from 'node:path'

import type { Cost } from './schedule.ts'
import type { TestFile } from './suites.ts'

/** Files that run in one process, one after another. */
export interface Group extends Cost {
  readonly files: readonly TestFile[]
}

/** By the times that its files take alone. */
const MAX_GROUP_SECONDS = 20
const MAX_FILE_SECONDS = 3
/** Hooks outside a suite would apply to the other files too. The rest change or measure the whole process. */
const NEEDS_OWN_PROCESS =
  /^(before|after)(Each)?\(|\bprocess\.(?!platform|execPath|pid)|(?<!\.)\bmock\.|'node:v8'/m

export function alone(file: TestFile): Group {
  return { files: [file], seconds: file.seconds, cores: file.cores }
}

function canShare(root: string, { source, suite, seconds }: TestFile): boolean {
  if (!source.startsWith('packages/') || suite === 'release' || seconds > MAX_FILE_SECONDS)
    return false
  return !NEEDS_OWN_PROCESS.test(readFileSync(path.join(root, source), 'utf8'))
}

/** Puts each file into exactly one group, with files of its own package. */
export function groupFiles(root: string, files: readonly TestFile[]): Group[] {
  const groups: Group[] = []
  const filling = new Map<string, Group>()
  for (const file of files) {
    if (!canShare(root, file)) {
      groups.push(alone(file))
      continue
    }
    const name = file.source.split('/')[1]!
    const { files: others = [], seconds = 0 } = filling.get(name) ?? {}
    const group = { files: [...others, file], seconds: seconds + file.seconds, cores: 1 }
    filling.delete(name)
    if (group.seconds < MAX_GROUP_SECONDS) filling.set(name, group)
    else groups.push(group)
  }
  return [...groups, ...filling.values()]
}
