// interop/deploy/containers runs the real archive.

import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'

import { LINUX_ONLY, TempFolder } from '@tsq/testing'

import { installedComponents, writeChecksums } from '../bill.ts'
import { INSTALLED } from '../manifests.ts'
import { launcher } from './build.ts'
import { downloadNode } from './pinned.ts'
import { checkNatsServer, checkNode, requireSupported, uncommonLibrariesIn } from './programs.ts'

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
    'libatomic.so.1',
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
    'libc.musl-x86_64.so.1',
    '/opt/homebrew/lib/libuv.1.dylib',
  ]
  const listing = [...official, ...others].map((name) => `\t${name} => /lib/x (0x1)\n`).join('')
  assert.deepEqual(uncommonLibrariesIn(`/usr/bin/node:\n${listing}`), others)
})

test('a program that cannot be shipped is refused with the reason', { skip: LINUX_ONLY }, () => {
  assert.throws(
    () => checkNode('/bin/bash'),
    /needs libtinfo.*only glibc, libstdc\+\+ and libatomic.*nodejs\.org/,
  )
  using folder = new TempFolder('programs')
  const file = folder.at('nats-server')
  const check = (output: string): string => {
    writeFileSync(file, `#!/bin/sh\necho '${output}'`, { mode: 0o755 })
    return checkNatsServer(file, '2.15.3').licence
  }
  assert.throws(() => checkNatsServer(file, '2.15.3'), /cannot run .*ENOENT/)
  assert.throws(() => check('v24.0.0'), /is not a nats-server/)
  assert.throws(() => check('nats-server: v2.9.0'), /must be 2\.15\.3 or later/)
  assert.throws(() => check('nats-server: v2.15.3'), /LICENSE is missing/)
  assert.throws(() => checkNode(file), /LICENSE of .* is not installed/)
  writeFileSync(folder.at('LICENSE'), '')
  assert.equal(check('nats-server: v2.15.3'), folder.at('LICENSE'))
})

test('a Node is accepted until the last day of its support', () => {
  requireSupported('26.1.0', new Date('2029-04-30T23:59Z'))
  assert.throws(() => requireSupported('26.1.0', new Date('2029-05-01')), /since 2029-04-30/)
  assert.throws(() => requireSupported('25.0.0', new Date('2026-01-01')), /long-term support/)
})

test('a download of Node is unpacked only if it has the pinned checksum', () => {
  using folder = new TempFolder('pinned')
  using work = new TempFolder('pinned')
  mkdirSync(folder.at('node-v1/bin'), { recursive: true })
  for (const name of ['bin/node', 'LICENSE']) writeFileSync(folder.at(`node-v1/${name}`), name)
  execFileSync('tar', ['-czf', 'node-v1.tar.gz', 'node-v1'], { cwd: folder.path })
  const file = folder.at('node-v1.tar.gz')
  const url = pathToFileURL(file).href
  const checksum = createHash('sha256').update(readFileSync(file)).digest('hex')
  assert.throws(() => downloadNode(`${url}.absent`, checksum, work.path), /supply .* with --node/)
  assert.throws(() => downloadNode(url, '0'.repeat(64), work.path), /not the pinned/)
  assert.ok(!existsSync(work.at('node-v1')))
  assert.equal(readFileSync(downloadNode(url, checksum, work.path), 'utf8'), 'bin/node')
  assert.ok(existsSync(work.at('node-v1/LICENSE')))
})

test('the bill has what the dependencies bring along, on every platform', () => {
  const names = new Set(installedComponents().map(({ name }) => name))
  const expected = [...INSTALLED, 'tweetnacl', 'websocket-driver', '@node-rs/crc32-darwin-arm64']
  assert.deepEqual(
    expected.filter((name) => !names.has(name)),
    [],
  )
  assert.ok(!names.has('typescript'))
})

test('SHA256SUMS covers packages, archives and bills', () => {
  using folder = new TempFolder('sums')
  const names = ['tsq-1-linux-x64.tar.gz', 'tsq-1.cdx.json', 'tsq-1.tgz']
  for (const name of [...names, 'notes.txt']) writeFileSync(folder.at(name), name)
  writeChecksums(folder.path)
  assert.deepEqual(
    readFileSync(folder.at('SHA256SUMS'), 'utf8').match(/(?<=^\w{64} {2}).*/gm),
    names,
  )
})
