// Checks that packages import each other only as docs/dev/architecture.md shows.

import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import path from 'node:path'
import { test } from 'node:test'

import { PACKAGE_FOLDERS, packagePath } from './workspaces.ts'

const root = path.resolve(import.meta.dirname, '../..')

/** @param file begins with the name of its package. */
const at = (file: string): string => path.join(root, packagePath(file))

/** Which other packages each package may import. Every package must be in the table. */
const ARROWS: Readonly<Record<string, readonly string[]>> = {
  protocol: [],
  daemon: ['protocol'],
  broker: ['protocol'],
  client: ['protocol'],
  admin: ['daemon', 'protocol'],
  cluster: ['admin', 'broker', 'daemon', 'protocol'],
  gossip: ['admin', 'daemon', 'memberlist', 'protocol'],
  postgres: ['daemon', 'protocol'],
  outbox: ['admin', 'client', 'postgres', 'protocol'],
  queue: ['admin', 'client', 'daemon', 'outbox', 'protocol'],
  memberlist: [],
  expression: ['protocol'],
  feeds: ['client', 'daemon', 'expression', 'postgres', 'protocol', 'ui'],
  nsqd: ['admin', 'broker', 'cluster', 'daemon', 'gossip', 'protocol'],
  nsqlookupd: ['daemon', 'gossip', 'protocol'],
  nsqadmin: ['admin', 'broker', 'client', 'daemon', 'protocol', 'ui'],
  traffic: ['admin', 'client', 'daemon', 'expression', 'protocol'],
  tools: ['admin', 'client', 'daemon', 'protocol'],
  ui: ['protocol'],
  testing: ['protocol'],
  tsq: [
    'broker',
    'client',
    'cluster',
    'admin',
    'daemon',
    'feeds',
    'memberlist',
    'nsqadmin',
    'nsqd',
    'nsqlookupd',
    'outbox',
    'postgres',
    'protocol',
    'queue',
    'testing',
    'tools',
    'traffic',
  ],
}
/** Packages that must not depend on anything but our own. */
const WITHOUT_DEPENDENCIES = ['client', 'memberlist', 'protocol']

/**
 * Time, randomness and the event loop, which the broker's host must inject. Dates may be parsed and formatted, but the
 * clock may not be read.
 */
const GLOBALS_OF_THE_PROCESS =
  /\b(?:set(?:Timeout|Interval|Immediate)|queueMicrotask|performance|process|console|Date(?!\.parse|\([^)])|Math\.random)\b/g

interface Import {
  readonly file: string
  readonly from: string
}

interface Manifest {
  readonly name: string
  readonly dependencies?: Readonly<Record<string, string>>
  readonly peerDependencies?: Readonly<Record<string, string>>
  readonly optionalDependencies?: Readonly<Record<string, string>>
}

const packages = [...PACKAGE_FOLDERS.keys()]
const packagesByName = new Map(packages.map((folder) => [manifestOf(folder).name, folder]))

function manifestOf(name: string): Manifest {
  const file = at(`${name}/package.json`)
  return JSON.parse(readFileSync(file, 'utf8')) as Manifest
}

function sourcesIn(folder: string): string[] {
  if (!existsSync(folder)) return []
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.[jt]sx?$/.test(file))
    .map((file) => path.join(folder, file))
}

function withoutComments(source: string): string {
  return source.replace(/\/\*[\s\S]*?\*\//g, '').replace(/^\s*\/\/.*$/gm, '')
}

const IMPORTS = [
  /^\s*(?:import|export)\b[^'"`;]*?\bfrom\s*['"]([^'"]+)['"]/gm,
  /^\s*import\s*['"]([^'"]+)['"]/gm,
  /\bimport\s*\(\s*['"]([^'"]+)['"]/g,
]

function importsOf(file: string): Import[] {
  const source = withoutComments(readFileSync(file, 'utf8'))
  return IMPORTS.flatMap((pattern) =>
    [...source.matchAll(pattern)].map((match) => ({ file, from: match[1]! })),
  )
}

function importsIn(folder: string): Import[] {
  return sourcesIn(folder).flatMap(importsOf)
}

/** The package that is imported, `@scope/name` or `name`; undefined for files and Node's own modules. */
function packageOf({ from }: Import): string | undefined {
  if (from.startsWith('.') || isBuiltin(from)) return undefined
  return from
    .split('/')
    .slice(0, from.startsWith('@') ? 2 : 1)
    .join('/')
}

/** The folder of the package if it is ours. */
function oursOf(name: string): string | undefined {
  return packagesByName.get(name)
}

function describe({ file, from }: Import): string {
  return `${path.relative(root, file)} imports ${from}`
}

/** The folders of a TypeScript project and of all that `tsc -b` builds before it. */
function projectsBuiltFor(folder: string, found = new Set<string>()): Set<string> {
  if (found.has(folder)) return found
  found.add(folder)
  const config = readFileSync(path.join(folder, 'tsconfig.json'), 'utf8')
  const { references = [] } = JSON.parse(config) as { references?: { path: string }[] }
  for (const reference of references) projectsBuiltFor(path.join(folder, reference.path), found)
  return found
}

/** The TypeScript files below a folder, without output, dependencies and nested projects. */
function ownSourcesIn(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const file = path.join(folder, entry.name)
    if (!entry.isDirectory()) return /\.tsx?$/.test(file) ? [file] : []
    if (/^(\.|dist$|node_modules$)/.test(entry.name)) return []
    return existsSync(path.join(file, 'tsconfig.json')) ? [] : ownSourcesIn(file)
  })
}

// Projects are compiled in parallel. Without the reference, a build still works where earlier output
// exists, but in a clean checkout it depends on which project finishes first.
test('each TypeScript project refers to the packages that it imports', () => {
  const projects = projectsBuiltFor(root)
  projects.delete(root)
  assert.ok(projects.size > packages.length)
  const wrong = [...projects].flatMap((project) => {
    const built = projectsBuiltFor(project)
    return ownSourcesIn(project)
      .flatMap(importsOf)
      .filter((one) => {
        // This entry point is JavaScript, so it needs no build.
        if (one.from === '@tsq/testing/fast-check') return false
        const imported = oursOf(packageOf(one) ?? '')
        return imported !== undefined && !built.has(at(imported))
      })
  })
  assert.deepEqual(wrong.map(describe), [])
})

test('every package is in the dependency table', () => {
  assert.deepEqual(
    packages.filter((name) => ARROWS[name] === undefined),
    [],
  )
})

test('the architecture diagram matches the dependency table', () => {
  const page = readFileSync(path.join(root, 'docs/dev/architecture.md'), 'utf8')
  const rows = [...page.matchAll(/^\| `(\w+)` +\|[^|]*\|([^|]*)\|$/gm)]
  const shown = Object.fromEntries(
    rows.map(([, name = '', arrows = '']) => [
      name,
      [...arrows.matchAll(/`(\w+)`/g)].map((match) => match[1]!).toSorted(),
    ]),
  )
  // The page describes `testing` in words, and `tsq` may import all.
  const { testing: _testing, tsq: _tsq, ...drawn } = ARROWS
  assert.deepEqual({ ...shown, tsq: undefined }, { ...drawn, tsq: undefined })
})

test('the package dependencies have no cycle', () => {
  const seen = new Map<string, 'open' | 'done'>()
  const visit = (name: string): void => {
    assert.notEqual(seen.get(name), 'open', `a circle through ${name}`)
    if (seen.has(name)) return
    seen.set(name, 'open')
    for (const next of ARROWS[name]!) visit(next)
    seen.set(name, 'done')
  }
  for (const name of Object.keys(ARROWS)) visit(name)
})

test("nsqd's job operations import nothing of its HTTP API", () => {
  const imports = importsIn(path.join(at('nsqd'), 'src', 'jobs'))
  assert.ok(imports.length > 0)
  assert.deepEqual(imports.filter(({ from }) => from.includes('http')).map(describe), [])
})

for (const name of packages) {
  const folder = at(name)
  const manifest = manifestOf(name)
  const imports = [...importsIn(path.join(folder, 'src')), ...importsIn(path.join(folder, 'bin'))]
  // A web UI is bundled at build time, so its imports are not runtime dependencies.
  const uiImports = importsIn(path.join(folder, 'ui'))
  const allowed = ARROWS[name] ?? []

  test(`${name} imports only what the table allows it`, () => {
    const wrong = [...imports, ...uiImports].filter((one) => {
      const ours = oursOf(packageOf(one) ?? '')
      return ours !== undefined && !allowed.includes(ours)
    })
    assert.deepEqual(wrong.map(describe), [])
  })

  test(`the tests of ${name} import only that, and the test helpers`, () => {
    const helped = [...allowed, name, 'testing']
    const wrong = importsIn(path.join(folder, 'test')).filter((one) => {
      const ours = oursOf(packageOf(one) ?? '')
      return ours !== undefined && !helped.includes(ours)
    })
    assert.deepEqual(wrong.map(describe), [])
  })

  test(`${name} imports no other package by path`, () => {
    const all = [
      ...importsIn(path.join(folder, 'src')),
      ...importsIn(path.join(folder, 'test')),
      ...uiImports,
    ]
    const wrong = all.filter(({ file, from }) => {
      if (!from.startsWith('.')) return false
      const target = path.resolve(path.dirname(file), from)
      const room = file.startsWith(path.join(folder, 'src')) ? path.join(folder, 'src') : folder
      // A package may read its own package.json.
      const isOwnManifest = target === path.join(folder, 'package.json')
      return !isOwnManifest && !target.startsWith(room + path.sep)
    })
    assert.deepEqual(wrong.map(describe), [])
  })

  test(`${name} names as dependencies exactly what it imports`, () => {
    const peers = Object.keys(manifest.peerDependencies ?? {})
    const needed = new Set(imports.map(packageOf).filter((one) => one !== undefined))
    needed.delete(manifest.name)
    for (const peer of peers) needed.delete(peer)
    const named = [
      ...Object.keys(manifest.dependencies ?? {}),
      ...Object.keys(manifest.optionalDependencies ?? {}),
    ]
    assert.deepEqual(named.toSorted(), [...needed].toSorted())
  })

  test(`the index of ${name} names each of its exports`, () => {
    const index = path.join(folder, 'src/index.ts')
    if (!existsSync(index)) return
    assert.doesNotMatch(withoutComments(readFileSync(index, 'utf8')), /export\s*\*/)
  })
}

test('the broker uses no socket, process, timer or disk', () => {
  const allowed = [
    '@tsq/protocol',
    '@tsq/protocol/system-errors',
    '@tsq/protocol/values',
    '@node-rs/crc32',
    'node:path',
  ]
  const folder = at('broker/src')
  const imports = importsIn(folder)
  assert.ok(imports.length > 100)
  const wrong = imports.filter(({ from }) => !from.startsWith('.') && !allowed.includes(from))
  assert.deepEqual(wrong.map(describe), [])
  const reached = sourcesIn(folder).flatMap((file) =>
    [...withoutComments(readFileSync(file, 'utf8')).matchAll(GLOBALS_OF_THE_PROCESS)].map(
      ([name]) => `${path.relative(root, file)} uses ${name}`,
    ),
  )
  assert.deepEqual(reached, [])
})

test('source files import each other without cycles, types included', () => {
  const folders = [...packages.map((name) => at(`${name}/src`)), path.join(root, 'bench')]
  const imported = new Map<string, string[]>()
  for (const { file, from } of folders.flatMap(importsIn)) {
    if (!from.startsWith('.')) continue
    imported.set(file, [...(imported.get(file) ?? []), path.resolve(path.dirname(file), from)])
  }
  const done = new Set<string>()
  const visit = (file: string, chain: readonly string[]): void => {
    assert.ok(!chain.includes(file), [...chain.slice(chain.indexOf(file)), file].join('\n'))
    if (done.has(file)) return
    for (const next of imported.get(file) ?? []) visit(next, [...chain, file])
    done.add(file)
  }
  for (const file of imported.keys()) visit(file, [])
  assert.ok(done.size > 1_000)
})

test('replication does not import partitions, and neither imports backups', () => {
  const folder = at('cluster/src')
  const order = [
    'json-codec.ts',
    'detection',
    'replication',
    'partitions',
    'migrations',
    'diagnosis',
    'time',
    'replication.ts',
    'backup',
    'node.ts',
    'index.ts',
  ]
  assertImportOrder(folder, order)
})

/** The folders and files within two folders of `cluster/src`. Each may import only those before it. */
const CLUSTER_ORDERS = {
  replication: [
    'retry.ts',
    'metrics.ts',
    'options.ts',
    'record',
    'spill',
    'stream',
    'compaction',
    'reading',
    'term',
    'stats.ts',
    'transport.ts',
    'nats',
    'cluster.ts',
    'connecting.ts',
  ],
  partitions: [
    'deadline.ts',
    'errors.ts',
    'missing-partitions.ts',
    'plain-delete.ts',
    'stored-tombstones.ts',
    'catalog',
    'home-shards.ts',
    'owners.ts',
    'peers',
    'fixed-keys.ts',
    'reach.ts',
    'reach-probe.ts',
    'direct',
    'calls',
    'ids',
    'forwarding',
    'shards',
    'exchange',
    'leases',
    'remote',
    'operations-context.ts',
    'shard-streams.ts',
    'resizer.ts',
    'migrations',
    'departure.ts',
    'conversion',
    'retired',
    'operations.ts',
    'homes',
    'coordinator',
  ],
}

for (const [name, order] of Object.entries(CLUSTER_ORDERS)) {
  test(`the folders of ${name} import each other in one direction, types included`, () => {
    const outside = /^\.\.\//
    assertImportOrder(at(`cluster/src/${name}`), order, outside)
  })
}

/** Each folder or file may import only those before it, and the `leaves`. */
function assertImportOrder(folder: string, order: readonly string[], leaves?: RegExp): void {
  const rank = (file: string): number => {
    const name = path.relative(folder, file).split(path.sep).join('/')
    if (leaves?.test(name) === true) return -1
    const index = order.indexOf(name.split('/')[0]!)
    assert.notEqual(index, -1, `${name} is not in the order`)
    return index
  }
  const imports = importsIn(folder).filter(({ from }) => /^\..*\.ts$/.test(from))
  assert.ok(imports.length > 100)
  const upward = imports.filter(
    ({ file, from }) => rank(path.resolve(path.dirname(file), from)) > rank(file),
  )
  assert.deepEqual(upward.map(describe), [])
}

/** The folders and files of `broker/src`. Each may import only those before it. */
const BROKER_ORDER = [
  'base',
  'time',
  'json',
  'log',
  'in-memory',
  'settings',
  'window',
  'checkpoint',
  'storage',
  'channel',
  'part',
  'history',
  'compaction',
  'dedupe',
  'publishing',
  'schedules',
  'kept',
  'restored',
  'topic',
  'peek',
  'dead',
  'finished',
  'broker.ts',
  'mounts',
  'index.ts',
]

test('the folders of the broker import each other in one direction, types included', () => {
  assertImportOrder(at('broker/src'), BROKER_ORDER)
})

/** The folders and files of `nsqd/src`. Each may import only those before it. */
const NSQD_ORDER = [
  'version.ts',
  'topology.ts',
  'unfinished.ts',
  'positions.ts',
  'drain.ts',
  'system',
  'options',
  'lookup',
  'shared-topics',
  'tls',
  'auth',
  'flow',
  'session',
  'tcp',
  'offline',
  'schedules',
  'declare',
  'receive',
  'migrations',
  'stats',
  'jobs',
  'http',
  'gossip',
  'embedded',
  'check-config.ts',
  'load-replication.ts',
  'discovery.ts',
  'listeners.ts',
  'nsqd.ts',
  'main.ts',
  'index.ts',
]
/** Declarations of flags and of a connection. They import only each other, so they are outside the order. */
const NSQD_LEAVES =
  /^(?!options\/)(\w+\/options|auth\/(?:auth-url|grant|user-table)|lookup\/host-channels|session\/transport)\.ts$/

test('the folders of nsqd import each other in one direction, types included', () => {
  const folder = at('nsqd/src')
  assertImportOrder(folder, NSQD_ORDER, NSQD_LEAVES)
})

test('the core of memberlist uses no socket, process or timer', () => {
  const folder = at('memberlist/src')
  const files = ['core', 'wire'].flatMap((name) => sourcesIn(path.join(folder, name)))
  assert.ok(files.length > 30)
  const pure = ['node:crypto', 'node:zlib']
  const wrong = ['core', 'wire']
    .flatMap((name) => importsIn(path.join(folder, name)))
    .filter(({ from }) => isBuiltin(from) && !pure.includes(from))
  assert.deepEqual(wrong.map(describe), [])
  const reached = files.flatMap((file) =>
    [...withoutComments(readFileSync(file, 'utf8')).matchAll(GLOBALS_OF_THE_PROCESS)].map(
      ([name]) => `${path.relative(root, file)} uses ${name}`,
    ),
  )
  assert.deepEqual(reached, [])
})

test('the core of traffic uses no socket, process, timer or disk', () => {
  const folder = at('traffic/src')
  const rooms = ['tcp', 'nsq', 'measure'].map((name) => path.join(folder, name))
  const files = rooms.flatMap(sourcesIn)
  assert.ok(files.length > 5)
  const wrong = rooms
    .flatMap(importsIn)
    .filter(({ from }) => isBuiltin(from) && !['node:crypto', 'node:zlib'].includes(from))
  assert.deepEqual(wrong.map(describe), [])
  const reached = files.flatMap((file) =>
    [...withoutComments(readFileSync(file, 'utf8')).matchAll(GLOBALS_OF_THE_PROCESS)].map(
      ([name]) => `${path.relative(root, file)} uses ${name}`,
    ),
  )
  assert.deepEqual(reached, [])
})

test('a session uses no socket, process, timer or disk', () => {
  const folder = at('nsqd/src/session')
  const imports = importsIn(folder)
  assert.ok(imports.length > 50)
  const outside = path.join(folder, '../tcp') + path.sep
  const wrong = imports.filter(
    ({ file, from }) =>
      isBuiltin(from) || path.resolve(path.dirname(file), from).startsWith(outside),
  )
  assert.deepEqual(wrong.map(describe), [])
  const global = /(?<![.'])\b(set(Timeout|Interval|Immediate)|performance|Date|process)\b[.(]/
  const impure = sourcesIn(folder).filter((file) =>
    global.test(withoutComments(readFileSync(file, 'utf8'))),
  )
  assert.deepEqual(impure, [])
})

for (const name of WITHOUT_DEPENDENCIES) {
  test(`${name} has no third-party dependencies`, () => {
    const { dependencies = {}, optionalDependencies = {} } = manifestOf(name)
    const others = [...Object.keys(dependencies), ...Object.keys(optionalDependencies)].filter(
      (dependency) => oursOf(dependency) === undefined,
    )
    assert.deepEqual(others, [])
  })
}

test('a hot file has no private accessor, for which V8 calls into C++', () => {
  const hot = Object.keys(ARROWS)
    .flatMap((name) => sourcesIn(at(`${name}/src`)))
    .filter((file) => readFileSync(file, 'utf8').startsWith('// Hot'))
  assert.ok(hot.length > 50)
  const slow = hot.filter((file) => /^\s*(static )?[gs]et #/m.test(readFileSync(file, 'utf8')))
  assert.deepEqual(slow, [])
})
