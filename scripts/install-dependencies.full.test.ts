// Runs the root's own scripts in a fresh clone, with a stub in place of npm, which would need a registry.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { LINUX_ONLY, TempFolder } from '@tsq/testing'

import { read, repository } from './manual/markdown.ts'

/** Returns the commands that the script ran before it came to compile, where the stub stops it. */
function stepsOf(clone: TempFolder, script: string, ciStatus = 0): string {
  const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> }
  const stub = `#!/bin/sh
case "$*" in
  ci*) echo "$*" >> steps; exit ${ciStatus} ;;
  'run --silent build') ${scripts['build']} ;;
  'run --silent compile') echo compile >> steps; exit 1 ;;
  *) exit 1 ;;
esac
`
  writeFileSync(clone.at('bin/npm'), stub, { mode: 0o755 })
  rmSync(clone.at('steps'), { force: true })
  const env = { ...process.env, PATH: `${clone.at('bin')}:${process.env['PATH']}` }
  spawnSync('sh', ['-c', scripts[script]!], { cwd: clone.path, env })
  return existsSync(clone.at('steps')) ? readFileSync(clone.at('steps'), 'utf8') : ''
}

function freshClone(): TempFolder {
  const clone = new TempFolder('clone')
  for (const file of [
    'package.json',
    'package-lock.json',
    'scripts/install-dependencies.js',
    'scripts/first-build.js',
  ]) {
    cpSync(path.join(repository, file), clone.at(file))
  }
  mkdirSync(clone.at('bin'))
  return clone
}

const INSTALLS = /^ci --include=dev .*\ncompile\n$/

test('npm start and npm test install first in a fresh clone', { skip: LINUX_ONLY }, () => {
  using clone = freshClone()
  assert.match(stepsOf(clone, 'start'), INSTALLS)
  assert.match(stepsOf(clone, 'test'), /^ci --include=dev .*\n$/)
  assert.doesNotMatch(stepsOf(clone, 'build', 1), /compile/)
})

test('they install again only when the lock file has changed', { skip: LINUX_ONLY }, () => {
  using clone = freshClone()
  const installed = 'node_modules/.package-lock.json'
  cpSync(path.join(repository, installed), clone.at(installed))
  assert.equal(stepsOf(clone, 'build'), 'compile\n')
  const lock = readFileSync(clone.at('package-lock.json'), 'utf8')
  const upgraded = lock.replace(/("node_modules\/typescript": {\s+"version": ")/, '$&1')
  writeFileSync(clone.at('package-lock.json'), upgraded)
  assert.match(stepsOf(clone, 'build'), INSTALLS)
})

test("only the site's commands install the site's package", { skip: LINUX_ONLY }, () => {
  using clone = freshClone()
  cpSync(path.join(repository, 'site/package-lock.json'), clone.at('site/package-lock.json'))
  stepsOf(clone, 'start')
  stepsOf(clone, 'test')
  assert.ok(!existsSync(clone.at('site/steps')))
  assert.equal(stepsOf(clone, 'site'), '')
  assert.match(readFileSync(clone.at('site/steps'), 'utf8'), /^ci --include=dev /)
})

test('the first build says that it is compiling, and later ones are silent', () => {
  using clone = freshClone()
  const options = { cwd: clone.path, encoding: 'utf8' } as const
  const run = (): string => spawnSync(process.execPath, ['scripts/first-build.js'], options).stderr
  assert.match(run(), /^Compiling tsq/)
  mkdirSync(clone.at('dist'))
  assert.equal(run(), '')
})
