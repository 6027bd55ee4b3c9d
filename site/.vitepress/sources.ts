// Chooses the files of the repository that the site shows, and copies them to the folder that VitePress builds.
//
// The site has the contents page and everything that can be reached from it by links, also outside docs/. Each file keeps
// its path, so relative links stay as they are, and no link needs the address of a Git host.

import { cpSync, existsSync, readFileSync, rmSync, statSync } from 'node:fs'
import path from 'node:path'

const repository = path.resolve(import.meta.dirname, '../..')

export const CONTENTS = 'docs/README.md'

const IMAGE = /\.(?:png|svg|webp)$/
const CODE = /^ *```.*?^ *```$|`[^`\n]+`/gms
const RELATIVE_LINK = /(?:\]\(|src(?:set)?=")(?!\w+:)([^\s#)"]+)/g

export function read(file: string): string {
  return readFileSync(path.join(repository, file), 'utf8')
}

/** The file that a relative link means. A folder means its README, and `undefined` if it has none. */
export function linkedFile(page: string, target: string): string | undefined {
  const file = path.posix.join(path.posix.dirname(page), target)
  const found = statSync(path.join(repository, file), { throwIfNoEntry: false })
  if (found === undefined) throw new Error(`${page} links to ${target}, which does not exist`)
  if (found.isFile()) return file
  const readme = path.posix.join(file, 'README.md')
  return existsSync(path.join(repository, readme)) ? readme : undefined
}

/** A README is its folder's index. Source files get the suffix `.txt`, so that a browser shows them. */
export function sitePathOf(file: string): string {
  if (file.endsWith('.md')) return file.replace(/(?<=^|\/)README\.md$/, 'index.md')
  return IMAGE.test(file) || file.endsWith('.json') ? file : `${file}.txt`
}

export function copySources(folder: string): void {
  rmSync(folder, { recursive: true, force: true })
  const copy = (file: string, to: string): void =>
    cpSync(path.join(repository, file), path.join(folder, to))
  const files = new Set([CONTENTS])
  for (const file of files) {
    const isPage = file.endsWith('.md')
    // VitePress bundles pages and their images, and publishes the folder `public` unchanged.
    copy(file, isPage || IMAGE.test(file) ? sitePathOf(file) : `public/${sitePathOf(file)}`)
    if (!isPage) continue
    for (const [, target] of read(file).replaceAll(CODE, '').matchAll(RELATIVE_LINK)) {
      const linked = linkedFile(file, target!)
      if (linked !== undefined) files.add(linked)
    }
  }
  copy('packages/ui/public/icon.svg', 'public/icon.svg')
}
