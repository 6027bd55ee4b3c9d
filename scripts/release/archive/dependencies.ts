// Copies the packages that npm would install beside the bundle. They come from the checkout, so they have the locked
// versions, and nothing is downloaded.

import { cpSync, existsSync, readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'

import { type Bundled, INSTALLED, type Manifest, manifestOf, root } from '../manifests.ts'

const UNUSED = /\.(?:d\.[cm]?ts|map)$/
const LICENCE_FILE = /^(?:licen[cs]e|unlicense|copying|notice)/i

/** Copies into `<into>/node_modules`, and returns the packages with their licences. */
export function copyDependencies(into: string): Bundled[] {
  const copied = new Map<string, Bundled>()
  const copy = (folder: string, parent?: Bundled): void => {
    if (copied.has(folder)) return
    const manifest = manifestOf(folder)
    const own = licenceOf(folder, manifest, parent)
    copied.set(folder, own)
    const source = path.join(root, folder)
    cpSync(source, path.join(into, folder), {
      recursive: true,
      filter: (file) => file !== path.join(source, 'node_modules') && !UNUSED.test(file),
    })
    for (const name of Object.keys(manifest.dependencies ?? {})) copy(required(name, folder))
    // These are the native addons, of which npm has installed those for this platform.
    for (const name of Object.keys(manifest['optionalDependencies'] ?? {})) {
      const found = name.endsWith('-musl') ? undefined : find(name, folder)
      if (found !== undefined) copy(found, own)
    }
  }
  for (const name of INSTALLED) copy(required(name, '.'))
  return [...copied.values()]
}

/** Where Node finds a package from a folder, both relative to the checkout. */
function find(name: string, from: string): string | undefined {
  const folder = path.join(from, 'node_modules', name)
  if (existsSync(path.join(root, folder, 'package.json'))) return folder
  return from === '.' ? undefined : find(name, path.dirname(from))
}

function required(name: string, from: string): string {
  const folder = find(name, from)
  if (folder === undefined) throw new Error(`${name} is not installed; run npm ci`)
  return folder
}

/** @param parent the package whose addon this is. It has the licence file for both. */
function licenceOf(
  folder: string,
  { name, version, license }: Manifest,
  parent?: Bundled,
): Bundled {
  const read = (file: string): string => readFileSync(path.join(root, folder, file), 'utf8').trim()
  const files = readdirSync(path.join(root, folder))
  const texts = files.filter((file) => LICENCE_FILE.test(file)).map(read)
  const readme = files.find((file) => /^readme/i.test(file))
  const section = readme && /^#+ *licen[cs]e\s([^]*Copyright[^]*)/im.exec(read(readme))?.[1]
  const text = texts.join('\n\n') || section?.trim() || parent?.text
  if (text === undefined) throw new Error(`${folder} has no licence text to ship with it`)
  return { name, version, identifier: typeof license === 'string' ? license : 'see below', text }
}
