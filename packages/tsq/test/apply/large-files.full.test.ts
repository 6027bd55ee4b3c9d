// The files that cost most within the limits, in the heap of a small machine.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

const TOPOLOGY = new URL('../../src/apply/topology.js', import.meta.url).href
const MAX_BYTES = 16 * 1024 * 1024
const lines = (count: number, line: (i: number) => string) =>
  Array.from({ length: count }, (_, i) => line(i)).join('\n')

const FILES: Record<string, readonly [make: () => string, outcome: RegExp]> = {
  'the most channels': [
    () =>
      `${lines(50_000, (i) => `[topics.t${i}.channels.c]\nmax_attempts = 5`)}\n#`.padEnd(MAX_BYTES),
    /^50000 topics/,
  ],
  'the most unknown settings': [
    () => `[topics.a]\n${lines(249_000, (i) => `k${i}=1`)}`,
    /k0: unknown[^]*and \d+ more/,
  ],
  'a string of escapes': [() => `a = "${'\\\\'.repeat(MAX_BYTES / 2 - 4)}"`, /unknown key "a"/],
  'one byte too many': [() => '#'.repeat(MAX_BYTES + 1), /the limit is 16 ?MiB/],
}

for (const [name, [make, outcome]] of Object.entries(FILES)) {
  test(`a topology file with ${name}`, () => {
    using folder = new TempFolder('topology')
    writeFileSync(folder.at('f.toml'), make())
    const script = `import('${TOPOLOGY}')
      .then(({ readTopology }) => readTopology(process.argv[1]).topics.length + ' topics')
      .catch(String).then(console.log)`
    const args = ['--max-old-space-size=512', '-e', script, folder.at('f.toml')]
    const { stdout, stderr } = spawnSync(process.execPath, args, {
      encoding: 'utf8',
      timeout: 60_000,
    })
    assert.match(stdout, outcome, stderr)
  })
}
