// interop/deploy/containers runs the real archive.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { LINUX_ONLY, TempFolder } from '@tsq/testing'

import { launcher } from './build.ts'
import { checkNatsServer, checkNode, uncommonLibrariesIn } from './programs.ts'

test('a launcher becomes the Node beside it, however it is called', () => {
  using folder = new TempFolder('launcher')
  const archive = folder.at('a b')
  for (const name of ['bin', 'lib']) mkdirSync(`${archive}/${name}`, { recursive: true })
  writeFileSync(`${archive}/bin/nsqd`, launcher('nsqd'), { mode: 0o755 })
  writeFileSync(`${archive}/lib/node`, '#!/bin/sh\nprintf "%s|" $$ "$@"; exit 7', { mode: 0o755 })
  symlinkSync('a b/bin/nsqd', folder.at('relative'))
  symlinkSync(folder.at('relative'), folder.at('twice'))
  symlinkSync(`${archive}/bin`, folder.at('commands'))
  const calls = [
    `'${archive}/bin/nsqd'`,
    "'a b/bin/nsqd'",
    './relative',
    './twice',
    'commands/nsqd',
    'sh twice',
  ]
  for (const call of calls) {
    const { pid, status, stdout } = spawnSync('sh', ['-c', `exec ${call} 'x y' '' '*'`], {
      cwd: folder.path,
      env: { ...process.env, CDPATH: '/usr' },
      encoding: 'utf8',
    })
    assert.deepEqual([status, stdout], [7, `${pid}|${archive}/lib/tsq/bin/nsqd.js|x y||*|`], call)
  }
})

test('only the libraries of the official Node are accepted', () => {
  const official = [
    'linux-vdso.so.1',
    'libdl.so.2',
    'libstdc++.so.6',
    'libm.so.6',
    'libgcc_s.so.1',
    'libpthread.so.0',
    'libc.so.6',
    '/lib64/ld-linux-x86-64.so.2',
    '/usr/lib/libc++.1.dylib',
  ]
  const others = [
    'libnode.so.108',
    'libcrypto.so.3',
    'libcares.so.2',
    'libatomic.so.1',
    'libc.musl-x86_64.so.1',
    '/opt/homebrew/lib/libuv.1.dylib',
  ]
  const listing = [...official, ...others].map((name) => `\t${name} => /lib/x (0x1)\n`).join('')
  assert.deepEqual(uncommonLibrariesIn(`/usr/bin/node:\n${listing}`), others)
})

test('a program that cannot be shipped is refused with the reason', { skip: LINUX_ONLY }, () => {
  assert.throws(
    () => checkNode('/bin/bash'),
    /needs libtinfo.*only glibc and libstdc\+\+.*nodejs\.org/,
  )
  using folder = new TempFolder('programs')
  const file = folder.at('nats-server')
  const check = (output: string): string => {
    writeFileSync(file, `#!/bin/sh\necho '${output}'`, { mode: 0o755 })
    return checkNatsServer(file, '2.15.3')
  }
  assert.throws(() => checkNatsServer(file, '2.15.3'), /cannot run .*ENOENT/)
  assert.throws(() => check('v24.0.0'), /is not a nats-server/)
  assert.throws(() => check('nats-server: v2.9.0'), /must be 2\.15\.3 or later/)
  assert.throws(() => check('nats-server: v2.15.3'), /LICENSE is missing/)
  assert.throws(() => checkNode(file), /LICENSE of .* is not installed/)
  writeFileSync(folder.at('LICENSE'), '')
  assert.equal(check('nats-server: v2.15.3'), folder.at('LICENSE'))
})
