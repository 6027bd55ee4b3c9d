// Quick checks that the guides are written for their readers. interop/install and e2e/guides run them.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { GUIDES } from './examples.ts'
import { codeBlocks, pagesIn, read } from './markdown.ts'

const SCAFFOLDING =
  /\/dev\/null|\b(?:grep|awk)\b|\bsleep |\| *(?:cut|head|sed|tail|wc)\b|\$!; *wait/

test('guides import only what installing tsq provides', () => {
  const { exports } = JSON.parse(read('package.json')) as { readonly exports: object }
  const provided = Object.keys(exports).map((subpath) => `tsq${subpath.slice(1)}`)
  for (const page of GUIDES) {
    for (const [, name] of read(page).matchAll(/(?:from |require\()'(@?tsq\b[^']*)'/g)) {
      assert.ok(provided.includes(name!), `${page} imports ${name}`)
    }
  }
})

test('placeholders such as <TOPIC> are in backticks, without which a Git host hides them', () => {
  const code = /^[ >]*```.*?^[ >]*```$|(`+).+?\1|<!--.*?-->/gms
  const tag = /(?<!\\)<(?!(?:a|br|img|picture|source)\b)[A-Za-z][\w-]*>/g
  const found = ['README.md', 'CHANGELOG.md', ...pagesIn('docs')].flatMap((page) =>
    (read(page).replaceAll(code, '').match(tag) ?? []).map((text) => `${page}: ${text}`),
  )
  assert.deepEqual(found, [])
})

test('printed commands have no test scaffolding', () => {
  const found = ['README.md', ...pagesIn('docs')].flatMap((page) =>
    [...codeBlocks(page, 'sh'), ...codeBlocks(page, 'bash')]
      .flatMap((block) => block.split('\n'))
      .filter((line) => SCAFFOLDING.test(line))
      .map((line) => `${page}: ${line}`),
  )
  assert.deepEqual(found, [])
})
