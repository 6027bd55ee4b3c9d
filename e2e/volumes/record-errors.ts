// Usage, as root: node record-errors.js <node>... > packages/testing/test/recorded-errors.tsv
// Records what each given Node.js binary throws on each failing volume. Calls that succeed have no row.

import { execFileSync } from 'node:child_process'
import path from 'node:path'

import { TempFolder } from '@tsq/testing'

import { FAULTS } from './faults.ts'

const CALLS = path.join(import.meta.dirname, 'failing-calls.js')

function errorsOf(node: string, fault: string): Record<string, unknown[]> {
  using folder = new TempFolder('volume')
  // The mounts and their loop devices end with the namespace.
  const output = execFileSync('unshare', ['--mount', node, CALLS, fault], { cwd: folder.path })
  return JSON.parse(output.toString()) as Record<string, unknown[]>
}

const versionsByRow = new Map<string, string[]>()
for (const node of process.argv.slice(2)) {
  const version = execFileSync(node, ['--version']).toString().trim()
  for (const fault of Object.keys(FAULTS)) {
    for (const [call, error] of Object.entries(errorsOf(node, fault))) {
      const row = [fault, call, ...error].join('\t')
      versionsByRow.set(row, [...(versionsByRow.get(row) ?? []), version])
    }
  }
}
console.log(['volume', 'call', 'code', 'errno', 'syscall', 'message', 'node'].join('\t'))
for (const row of [...versionsByRow.keys()].toSorted())
  console.log(`${row}\t${versionsByRow.get(row)!.join(' ')}`)
