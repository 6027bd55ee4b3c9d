// Which lines of the surface the user docs show. Only those names are promised to programs.

import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'

const ROOT = path.resolve(import.meta.dirname, '../../..')
/** For contributors, or about earlier releases. */
const OTHER_PAGES = /^(?:dev|releases)\//
const PUBLISHED_PACKAGES = ['tsq', 'client', 'memberlist', 'protocol']

export function readUserDocs(): string {
  const pages = readdirSync(path.join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((page) => page.endsWith('.md') && !OTHER_PAGES.test(page))
    .map((page) => `docs/${page}`)
  const readmes = PUBLISHED_PACKAGES.map((name) => `packages/${name}/README.md`)
  return ['README.md', ...readmes, ...pages]
    .map((file) => readFileSync(path.join(ROOT, file), 'utf8'))
    .join('\n')
}

/** A word may stand anywhere in the docs, so a name that is also an ordinary word counts as shown. */
export function isShownIn(docs: string): (line: string) => boolean {
  const words = new Set(
    [...docs.matchAll(/\w+/g), ...docs.matchAll(/[\w-]+/g)].map(([word]) => word),
  )
  return (line) => wordsOf(line).every((word) => words.has(word))
}

function wordsOf(line: string): string[] {
  const [kind = '', ...parts] = line.split(' ')
  const last = parts.at(-1)!
  switch (kind) {
    case 'command':
      return parts
    case 'metric':
      return [parts[1]!]
    case 'field':
      return [/\w*$/.exec(last)![0]]
    case 'route':
      // The docs may give a parameter another name.
      return last.replaceAll(/[:*]\w*/g, '').match(/[\w-]+/g) ?? []
    default:
      return last.split('.')
  }
}
