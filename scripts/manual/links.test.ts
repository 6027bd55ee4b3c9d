import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { anchorsIn, filesIn, type Link, linksIn, pagesIn, read, repository } from './markdown.ts'

/** The files in which a comment or a message can name a page, by their extension or their whole name. */
const SOURCE_FILE =
  /(?:^|[./])(?:tsx?|[cm]?js|py|go|c|lua|sh|html|css|ya?ml|toml|json|tpl|txt|cfg|conf|example|service|timer|Dockerfile)$/
/** The shell scripts that have no extension. */
const SCRIPT = /^(?:\.ci|clients)\/[\w-]+$/

test('every page is in docs/README.md, or in a README.md below it that is', () => {
  const listed = new Set(['docs/README.md'])
  for (const index of listed) {
    if (path.basename(index) !== 'README.md') continue
    for (const { file } of linksIn(index)) {
      if (file.startsWith(`${path.dirname(index)}/`)) listed.add(file)
    }
  }
  const pages = pagesIn('docs')
  assert.ok(pages.length > 50, `only ${pages.length} pages found`)
  const missing = pages.filter((page) => !listed.has(page))
  assert.deepEqual(missing, [])
})

test('relative links and their anchors resolve', () => {
  const links = pagesIn().flatMap((page) => linksIn(page).map((link) => ({ page, ...link })))
  assert.ok(links.length > 200, `only ${links.length} links found`)
  assert.deepEqual(links.filter(isBroken), [])
})

test('pages that comments, messages, alerts and the web UIs name exist, with their anchors', () => {
  const sources = [...filesIn('', SOURCE_FILE), ...filesIn('', SCRIPT)]
  const links = sources.flatMap((source) =>
    Array.from(
      read(source).matchAll(
        /(?<![\w-])((?:docs\/[\w./-]+|companions\/\w+\/design)\.md)(?:#([\w-]+))?/g,
      ),
      ([, file, anchor]) => ({ source, file: file!, anchor }),
    ),
  )
  assert.ok(links.length > 100, `only ${links.length} links found`)
  assert.deepEqual(links.filter(isBroken), [])
})

test('pages that earlier releases name still exist, with their anchors', () => {
  const listed = read('scripts/manual/released-links.list').matchAll(/^([^#\s]+)(?:#(\S+))?$/gm)
  const links = Array.from(listed, ([, file, anchor]) => ({ file: file!, anchor }))
  assert.ok(links.length > 10, `only ${links.length} links found`)
  assert.deepEqual(links.filter(isBroken), [])
})

function isBroken({ file, anchor }: Link): boolean {
  if (!existsSync(path.join(repository, file))) return true
  return anchor !== undefined && !anchorsIn(file).has(anchor)
}
