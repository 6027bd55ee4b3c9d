// Reads the repository's Markdown pages for the tests of the manual. The formatter keeps their syntax uniform.

import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { REPOSITORY } from '@tsq/testing'

export const repository = REPOSITORY

const FOLDERS = [
  '.ci',
  '.github',
  'bench',
  'clients',
  'companions',
  'contrib',
  'deploy',
  'docs',
  'e2e',
  'examples',
  'interop',
  'packages',
  'scripts',
  'site',
]
const NOT_SOURCE = /^(?:\.(?!vitepress$).*|__pycache__|dist|node_modules)$/
const CODE_BLOCK = /^ *```(\w*)\n(.*?)^ *```$/gms

export interface Link {
  /** Relative to the repository. */
  readonly file: string
  readonly anchor: string | undefined
}

export function read(file: string): string {
  return readFileSync(path.join(repository, file), 'utf8')
}

/** The Markdown files under a folder, relative to the repository. */
export function pagesIn(folder = ''): string[] {
  return filesIn(folder, /\.md$/)
}

/** The source files under a folder whose names match. */
export function filesIn(folder: string, name: RegExp): string[] {
  return readdirSync(path.join(repository, folder), { withFileTypes: true }).flatMap((entry) => {
    const file = path.posix.join(folder, entry.name)
    if (!entry.isDirectory()) return name.test(file) ? [file] : []
    const isSource = folder === '' ? FOLDERS.includes(file) : !NOT_SOURCE.test(entry.name)
    return isSource ? filesIn(file, name) : []
  })
}

export function codeBlocks(page: string, language: string): string[] {
  const blocks = [...read(page).matchAll(CODE_BLOCK)]
  return blocks.filter(([, marked]) => marked === language).map((block) => block[2]!)
}

/** A page's relative links and images. */
export function linksIn(page: string): Link[] {
  const prose = read(page).replaceAll(CODE_BLOCK, '')
  const links = prose.matchAll(/(?:\]\(|src(?:set)?=")(?!\w+:)([^\s#)"]*)(?:#([^\s)"]+))?[)"]/g)
  return Array.from(links, ([, target, anchor]) => ({
    file: target ? path.posix.join(path.posix.dirname(page), target) : page,
    anchor,
  }))
}

/** A page's explicit anchors, and those that GitHub gives its headings. */
export function anchorsIn(page: string): Set<string> {
  const prose = read(page).replaceAll(CODE_BLOCK, '')
  const anchors = new Set<string>()
  for (const [, heading = ''] of prose.matchAll(/^#+ (.*)$/gm)) {
    const slug = heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\d _-]/gu, '')
      .replaceAll(' ', '-')
    let anchor = slug
    for (let i = 1; anchors.has(anchor); i++) anchor = `${slug}-${i}`
    anchors.add(anchor)
  }
  for (const [, id = ''] of prose.matchAll(/<a id="([^"]+)"/g)) anchors.add(id)
  return anchors
}
