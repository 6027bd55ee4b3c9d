// Checks the table of findings against the troubleshooting page, the alert rules and the tests of its advice.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { type Declaration, FINDINGS } from '@tsq/admin'
import { REPOSITORY } from '@tsq/testing'

const read = (file: string): string => readFileSync(path.join(REPOSITORY, file), 'utf8')
const declarations = Object.entries<Declaration>(FINDINGS)

test('every finding is in its section of the troubleshooting page', () => {
  const sections = read('docs/guides/run/troubleshooting.md').split(/^#+ /m)
  const sectionOf = (anchor: string): string | undefined =>
    sections.find((text) => text.toLowerCase().replaceAll(' ', '-').startsWith(`${anchor}\n`))
  assert.deepEqual(
    declarations
      .filter(([code, { entry }]) => sectionOf(entry)?.includes(`\`${code}\``) !== true)
      .map(([code, { entry }]) => `${code} #${entry}`),
    [],
  )
})

test('the table has exactly the alerts of the rules', () => {
  const rules = read('contrib/prometheus/tsq-nsqd.rules.yml').matchAll(
    /- alert: (\w+)[^]*?finding: (\w+)/g,
  )
  assert.deepEqual(
    declarations
      .flatMap(([code, { alerts = [] }]) => alerts.map((name) => `${name} ${code}`))
      .toSorted(),
    Array.from(rules, ([, name, code]) => `${name} ${code}`).toSorted(),
  )
})

test('every finding with advice, and every piece of advice, has a test that follows it', () => {
  const tests = ['admin', 'nsqadmin', 'nsqd', 'tsq']
    .map((name) => `packages/${name}/test`)
    .flatMap((folder) =>
      readdirSync(path.join(REPOSITORY, folder), { recursive: true, encoding: 'utf8' })
        .filter((file) => file.endsWith('.test.ts'))
        .map((file) => read(path.join(folder, file))),
    )
    .filter((text) => text.includes('testAdvice('))
  const tested = new Set(tests.flatMap((text) => text.match(/(?<=')[A-Z_]+\.[a-z_]+(?=')/g) ?? []))
  const pieces = declarations
    .flatMap(([code, { advice }]) =>
      Object.entries(advice).map(([name, text]) => ({ code, id: `${code}.${name}`, text })),
    )
    .filter(({ text }) => text !== '')
  // Several findings share the advice for one cause, such as a read-only disk.
  const followed = pieces.filter(({ id }) => tested.has(id))
  assert.deepEqual(
    pieces
      .filter(
        ({ code, text }) =>
          !followed.some((one) => one.code === code) || !followed.some((one) => one.text === text),
      )
      .map(({ id }) => id),
    [],
  )
})
