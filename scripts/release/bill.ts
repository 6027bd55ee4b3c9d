// Bills of materials in CycloneDX's format, and the checksums of a release's files.

import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { type Bundled, INSTALLED, manifestOf, root } from './manifests.ts'

const RELEASED_FILE = /^tsq-.*\.(?:tgz|tar\.gz|cdx\.json)$/
/** Go's linker writes this before the version of Go and the list of modules. */
const GO_BUILD_INFO = '\u00FF Go buildinf:'
/** Entries of `process.versions` that are no library. */
const NOT_LIBRARIES = new Set(['node', 'modules', 'napi', 'cldr', 'tz', 'unicode'])

export interface Component {
  readonly type: 'application' | 'library'
  readonly name: string
  readonly version: string
  readonly purl: string
  readonly licenses?: readonly { readonly license: { readonly name: string } }[]
  readonly hashes?: readonly { readonly alg: 'SHA-256'; readonly content: string }[]
  /** What is compiled into it. */
  readonly components?: readonly Component[]
}

interface Locked {
  readonly version: string
  readonly license?: string
  readonly dependencies?: object
  readonly optionalDependencies?: object
}

function library(kind: string, name: string, version: string): Component {
  const purl = `pkg:${kind}/${name.replace('@', '%40')}@${encodeURIComponent(version)}`
  return { type: 'library', name, version, purl }
}

export function npmComponent({ name, version, identifier }: Omit<Bundled, 'text'>): Component {
  const licenses = identifier ? [{ license: { name: identifier } }] : []
  return { ...library('npm', name, version), licenses }
}

/** What npm installs beside the bundle, on any platform, according to the lock file. */
export function installedComponents(): Component[] {
  const lock = readFileSync(path.join(root, 'package-lock.json'), 'utf8')
  const { packages } = JSON.parse(lock) as { readonly packages: Record<string, Locked> }
  const found = new Map<string, Component>()
  const visit = (name: string, from: string): void => {
    const folder = path.posix.join(from, 'node_modules', name)
    const locked = packages[folder]
    if (locked === undefined && from === '.') throw new Error(`the lock file lacks ${name}`)
    if (locked === undefined) return visit(name, path.posix.dirname(from))
    if (found.has(folder)) return
    const { version, license: identifier = '', dependencies, optionalDependencies } = locked
    found.set(folder, npmComponent({ name, version, identifier }))
    for (const next of Object.keys({ ...dependencies, ...optionalDependencies }))
      visit(next, folder)
  }
  for (const name of INSTALLED) visit(name, '.')
  return [...found.values()]
}

export function nodeComponent(file: string, versions: Readonly<Record<string, string>>): Component {
  const components = Object.entries(versions)
    .filter(([name, version]) => !NOT_LIBRARIES.has(name) && version !== '')
    .map(([name, version]) => library('generic', name, version))
  return program(library('generic', 'node', versions['node']!), file, 'MIT', components)
}

/** Reads the modules from the binary, so that a supplied one is described without Go. */
export function natsComponent(file: string, version: string): Component {
  const bytes = readFileSync(file, 'latin1')
  const go = /go(1\.[\d.]*\d)/.exec(bytes.split(GO_BUILD_INFO).at(-1)!.slice(0, 64))?.[1]
  const modules = Array.from(bytes.matchAll(/\ndep\t(\S+)\t(\S+)\t/g), ([, name, release]) =>
    library('golang', name!, release!),
  )
  if (go === undefined || modules.length === 0)
    throw new Error(`${file} does not say what it was built from`)
  const own = library('golang', 'github.com/nats-io/nats-server/v2', `v${version}`)
  const components = unique([library('golang', 'stdlib', go), ...modules])
  return program({ ...own, name: 'nats-server' }, file, 'Apache-2.0', components)
}

function program(
  own: Component,
  file: string,
  licence: string,
  components: readonly Component[],
): Component {
  return {
    ...own,
    type: 'application',
    licenses: [{ license: { name: licence } }],
    hashes: [{ alg: 'SHA-256', content: sha256Of(file) }],
    components,
  }
}

function unique(components: readonly Component[]): Component[] {
  const byPurl = new Map(components.map((one) => [one.purl, one]))
  return [...byPurl.values()].toSorted((a, b) => (a.purl < b.purl ? -1 : 1))
}

export function billOf(components: readonly Component[]): string {
  const { version } = manifestOf('.')
  const bill = {
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    version: 1,
    metadata: { component: { ...library('npm', 'tsq', version), type: 'application' } },
    components: unique(components),
  }
  return `${JSON.stringify(bill, undefined, 2)}\n`
}

function sha256Of(file: string): string {
  return createHash('sha256').update(readFileSync(file)).digest('hex')
}

/** As `sha256sum` prints it. */
export function checksumLine(file: string): string {
  return `${sha256Of(file)}  ${path.basename(file)}\n`
}

/** Covers every package, archive and bill in the folder. */
export function writeChecksums(folder: string): void {
  const names = readdirSync(folder).filter((name) => RELEASED_FILE.test(name))
  const lines = names.toSorted().map((name) => checksumLine(path.join(folder, name)))
  writeFileSync(path.join(folder, 'SHA256SUMS'), lines.join(''))
}
