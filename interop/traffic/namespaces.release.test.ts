// Captures behind a real NAT, bridge and tunnel.

import { test } from 'node:test'

import { buildPython, buildReference } from '../build.ts'
import { type Binary, commandOf } from '../daemons/command.ts'
import { nsqdBinaries } from '../daemons/nsqd.ts'
import { prepareOrSkip } from '../skip.ts'
import { runIsolated, whyNoNamespaces } from './network.ts'
import type { Programs } from './through-nat.ts'

const skip = whyNoNamespaces()

async function programsFor(binary: Binary): Promise<Programs> {
  const nsqd = await commandOf(binary, 'nsqd')
  return { nsqd, toNsq: await buildReference('to_nsq'), python: await buildPython() }
}

for (const binary of ['reference', 'ours'] as const) {
  const title = `${nsqdBinaries[binary]}: a replay of rotated captures behind DNAT fills every channel like the source's`
  void test(title, { skip }, async (t) => {
    const programs = await prepareOrSkip(t, () => programsFor(binary))
    if (programs !== undefined) t.diagnostic(await runIsolated('through-nat.js', programs))
  })
}

void test('a live capture on a bridge decodes plain and VXLAN traffic', { skip }, async (t) => {
  const programs = await prepareOrSkip(t, () => programsFor('reference'))
  if (programs !== undefined) await runIsolated('over-bridge.js', programs)
})
