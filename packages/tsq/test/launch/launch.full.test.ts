import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { LINUX_ONLY } from '@tsq/testing'

import { packageFolder } from '../../src/package-folder.ts'

const LAUNCH = new URL('../../src/launch.js', import.meta.url).href
const WORKS = "async () => async () => console.log('ran')"
const FAILS_TO_LOAD = "() => import('node:absent')"
const read = (name: string): string => readFileSync(path.join(packageFolder, name), 'utf8')
const manifest = JSON.parse(read('package.json')) as {
  engines: { node: string }
  bin: Record<string, string>
}
const oldest = manifest.engines.node.replace('>=', '')

function launchOn(version: string, load: string) {
  const script = `Object.defineProperty(process.versions, 'node', { value: '${version}' })
    import('${LAUNCH}').then(({ launch }) => launch(${load}))`
  return spawnSync(process.execPath, ['-e', script], { encoding: 'utf8' })
}

test('an old Node gets an explanation, and runs nothing', () => {
  const { status, stdout, stderr } = launchOn('20.9.0', WORKS)
  assert.deepEqual([status, stdout], [1, ''])
  assert.match(stderr, new RegExp(`^tsq needs Node ${oldest} .* is 20.9.0.\n.*\n$`))
})

test('a supported Node gets no warning, and no failure is hidden', () => {
  assert.equal(launchOn(`${oldest}.0.0`, WORKS).stderr, '')
  assert.match(launchOn('28.0.0', FAILS_TO_LOAD).stderr, /ERR_UNKNOWN_BUILTIN_MODULE/)
  assert.equal(launchOn('28.0.0', 'async () => () => new Promise(() => {})').status, 13)
})

test('nothing before the check uses syntax or imports that Node 12 lacks', () => {
  for (const file of [...Object.values(manifest.bin), 'dist/src/launch.js']) {
    const code = read(file).replaceAll(/^\/\/.*/gm, '')
    assert.doesNotMatch(
      code,
      /\?[.?]|^(?:const .* = )?await |^import (?!.*(?:launch\.js|node:v8))/m,
      file,
    )
  }
})

test('a command loads under a low limit on open files', { skip: LINUX_ONLY }, () => {
  for (const command of [['nsqd.js'], ['tsq.js', 'nsqd']]) {
    const words = [
      process.execPath,
      path.join(packageFolder, 'bin', command[0]!),
      ...command.slice(1),
    ]
    const args = ['-c', 'ulimit -n 32; exec "$@" --version', 'sh', ...words]
    const { status, stderr } = spawnSync('sh', args, { encoding: 'utf8' })
    assert.deepEqual([status, stderr], [0, ''])
  }
})
