// The packages of a release: laid out as users get them, then packed.

import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'

import { packagePath } from '../workspaces.ts'
import { bundle, takeLicenses, writeNotice } from './bundle.ts'
import { copyDeclarations } from './declarations.ts'
import { type Bundled, type Manifest, manifestOf, root } from './manifests.ts'

const LIBRARIES = ['protocol', 'client', 'memberlist']
/** Pages for browsers, by their packages. */
const PAGES = [
  ['nsqadmin', 'static'],
  ['feeds', 'static-feeds'],
] as const

/** What `tsq cluster` copies to machines. */
export const CONTRIB_FILES = [
  ...['contrib/cluster', 'contrib/systemd'].flatMap((folder) =>
    readdirSync(path.join(root, folder)).map((name) => `${folder}/${name}`),
  ),
  'contrib/prometheus/tsq-nsqd.rules.yml',
  'contrib/prometheus/tsq-outbox.rules.yml',
]

/** Packs the published packages. Returns the packages of others that are bundled in them. */
export async function packAll(output: string): Promise<Bundled[]> {
  const work = mkdtempSync(path.join(tmpdir(), 'tsq-release-'))
  try {
    for (const name of LIBRARIES) layOutLibrary(name, path.join(work, name))
    const bundled = await layOutCommands(path.join(work, 'tsq'))
    for (const name of readdirSync(work)) {
      const args = ['pack', '--silent', '--ignore-scripts', '--pack-destination', output]
      execFileSync('npm', args, {
        cwd: path.join(work, name),
        stdio: ['ignore', 'ignore', 'inherit'],
      })
    }
    return bundled
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

/** Lays out a package that applications import: the same files as in the checkout. */
function layOutLibrary(name: string, into: string): void {
  begin(name, into, manifestOf(`packages/${name}`))
  cpSync(path.join(root, 'packages', name, 'dist/src'), path.join(into, 'dist/src'), {
    recursive: true,
  })
}

/** Lays out the package with the commands: the bundle, its type declarations and the web UIs. */
export async function layOutCommands(into: string): Promise<Bundled[]> {
  const { private: _private, ...manifest } = manifestOf('packages/tsq')
  // The root has the same entry points, in `dist/tsq/`.
  const { dependencies = {}, exports, typesVersions } = manifestOf('.')
  const entries = JSON.stringify({ exports, typesVersions }).replaceAll('./dist/tsq/', './')
  begin('tsq', into, { ...manifest, ...(JSON.parse(entries) as object), dependencies })
  for (const build of ['dist', 'dist/cjs']) copyDeclarations(path.join(into, build))
  const code = await bundle(path.join(root, 'packages/tsq'), into)
  const bundled = new Map(code.map((one) => [`${one.name} ${one.version}`, one]))
  for (const [owner, name] of PAGES) {
    const page = path.join(into, name)
    cpSync(path.join(root, packagePath(owner), 'dist', name), page, { recursive: true })
    for (const one of takeLicenses(page)) bundled.set(`${one.name} ${one.version}`, one)
  }
  for (const file of CONTRIB_FILES) cpSync(path.join(root, file), path.join(into, file))
  writeNotice([...bundled.values()], path.join(into, 'THIRD-PARTY-LICENSES.md'))
  return [...bundled.values()]
}

function begin(name: string, into: string, manifest: Manifest): void {
  mkdirSync(into, { recursive: true })
  const whole = { ...manifest, ...addresses(name) }
  writeFileSync(path.join(into, 'package.json'), `${JSON.stringify(whole, undefined, 2)}\n`)
  cpSync(path.join(root, 'packages', name, 'README.md'), path.join(into, 'README.md'))
  cpSync(path.join(root, 'LICENSE'), path.join(into, 'LICENSE'))
}

/** The project's address, taken from `config.repository` in the root's package.json; empty while that is empty. */
function addresses(name: string): object {
  const { repository } = manifestOf('.')['config'] as { readonly repository: string }
  if (repository === '') return {}
  return {
    homepage: `${repository}#readme`,
    bugs: `${repository}/issues`,
    repository: { type: 'git', url: `git+${repository}.git`, directory: `packages/${name}` },
  }
}
