// Every way to start a replicated cluster gives NATS syncing and a disk limit, and nsqd standbys and NATS's monitoring port.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

import { type OptionsOf, resolveOptions, withDefaults } from '@tsq/daemon'
import { nsqdOptions } from '@tsq/nsqd'
import { TempFolder } from '@tsq/testing'

import type * as Configs from '../../packages/tsq/src/cluster/configs.ts'
import type * as Plans from '../../packages/tsq/src/cluster/plan.ts'
import type * as UpNats from '../../packages/tsq/src/up/nats.ts'
import type * as UpNsqd from '../../packages/tsq/src/up/nsqd-config.ts'
import type * as UpOptions from '../../packages/tsq/src/up/options.ts'
import { repositoryFolder } from '../folders.ts'
import { composeMissing, composeServices } from './compose.ts'
import { helmMissing, render, renderYaml, REPLICATED } from './helm.ts'

const load = <T>(name: string): Promise<T> =>
  import(join(repositoryFolder, `packages/tsq/dist/src/${name}.js`))

function nsqdWith(argv: readonly string[], env = {}, file = ''): OptionsOf<typeof nsqdOptions> {
  const resolved = resolveOptions(nsqdOptions, { program: 'nsqd', argv, env, readFile: () => file })
  assert.ok(resolved.kind === 'options', JSON.stringify(resolved))
  return resolved.values
}

function checkRules(natsConfig: string, nsqd: OptionsOf<typeof nsqdOptions>): void {
  assert.match(natsConfig, /^ +sync_interval: always$/m)
  assert.match(natsConfig, /^ +max_file_store: [1-9]\d*(GB)?$/m)
  assert.equal(nsqd.replicateStandby, true)
  assert.equal(nsqd.replicateTo.split(',').length, 3)
  assert.notEqual(nsqd.replicateMonitor, '')
}

test('tsq cluster init', async () => {
  const { natsConfig, nsqdConfig } = await load<typeof Configs>('cluster/configs')
  const plan = (await load<typeof Plans>('cluster/plan')).newPlan(['a', 'b', 'c'], 1e11)
  for (const one of plan.machines)
    checkRules(
      natsConfig(plan, one, [], 'x'),
      nsqdWith(['--config=x'], {}, nsqdConfig(plan, one, '')),
    )
})

test('tsq up --replicated', async () => {
  using folder = new TempFolder('up')
  const { natsArguments, replicationFlags } = await load<typeof UpNats>('up/nats')
  const { natsPorts, upOptions } = await load<typeof UpOptions>('up/options')
  const { readNsqdConfig } = await load<typeof UpNsqd>('up/nsqd-config')
  const { flags } = await readNsqdConfig(withDefaults(upOptions, { replicated: true }))
  const servers = replicationFlags(
    'a',
    [0, 1, 2].map((i) => natsPorts(i, 4100)),
  )
  const [, file] = natsArguments({ name: 'n', folder: folder.path, host: 'a', routes: ['a:1'] }, {})
  checkRules(readFileSync(file!, 'utf8'), nsqdWith([...flags, ...servers]))
})

const GIB = 1024 ** 3

/** Runs a NATS container's script on a disk with that much stored and free. */
function storeLimitOf(command: readonly string[], storedBytes: number, freeBytes: number): number {
  const disk = `du() { printf '${storedBytes / 1024}\\t/data\\n'; }; df() { echo disk 1 1 ${freeBytes / 1024}; }`
  const script = command
    .at(-1)!
    .replaceAll('$$', '$')
    .replace(/exec .*/, 'printenv MAX_FILE_STORE')
  return Number(execFileSync('sh', ['-ec', `${disk}\n${script}`]))
}

test('Compose', { skip: composeMissing() }, () => {
  const services = composeServices('replicated.yaml')
  for (const i of [1, 2, 3]) {
    const { source } = services[`nats-${i}`]!.volumes!.find(({ type }) => type === 'bind')!
    const limit = storeLimitOf(services[`nats-${i}`]!.command!, 30 * GIB, 50 * GIB)
    assert.equal(limit, 40 * GIB, 'what is stored already must fit')
    const config = readFileSync(source, 'utf8').replace('$MAX_FILE_STORE', String(limit))
    checkRules(config, nsqdWith([], services[`nsqd-${i}`]!.environment))
  }
})

test('the chart', { skip: helmMissing() }, () => {
  const nsqd = render('tsq', REPLICATED).find(
    ({ kind, metadata }) => kind === 'StatefulSet' && metadata.name === 'tsq-nsqd',
  )!
  const [{ args, env = [] }] = nsqd.spec.template!.spec.containers
  const flags = args.filter((word) => word.startsWith('--replicate'))
  const variables = Object.fromEntries(env.map(({ name, value }) => [name, value]))
  checkRules(renderYaml('tsq', REPLICATED), nsqdWith(flags, variables))
})
