// Runs the archive in a root file system that has only glibc, libstdc++, libatomic and what its launchers need. The engine's network
// has no route outside.

import assert from 'node:assert/strict'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'node:test'

import { buildGoExchange } from '../../build.ts'
import { repositoryFolder } from '../../folders.ts'
import { prepareOrSkip } from '../../skip.ts'
import { buildArchive } from '../archive.ts'
import { requireTools } from '../podman.ts'
import { Engine } from './engine.ts'
import { followManual } from './manual.ts'

const FOLDER = '/opt/my tsq'
const COMMANDS =
  'nsq_stat nsq_tail nsq_to_file nsq_to_http nsq_to_nsq nsqadmin nsqd nsqlookupd to_nsq tsq'.split(
    ' ',
  )
/** Gets the root as $0, and the archive as $1. */
const UNPACK = `
  mkdir -p "$0${FOLDER}" "$0/bin" "$0/usr/local/bin" "$0/data"
  (cd "$(dirname "$1")" && sha256sum --check --quiet "$1.sha256")
  tar -xzf "$1" -C "$0${FOLDER}" --strip-components=1
  cp /bin/dash "$0/bin/sh"
  cp "$(command -v readlink)" "$0/bin"
  # Without its cache, the loader lists the system's libraries, and not those of a compiler in another folder.
  loader=$(ldd /bin/dash | grep -o '/[^ ]*/ld-[^ ]*')
  libraries=$($loader --inhibit-cache --list "$0${FOLDER}/lib/node" | grep -o '/[^ ]*\\.so[^ ]*')
  # The native addons also need this part of glibc.
  cp --parents $libraries $(echo "$libraries" | sed -n 's/libc.so.6$/librt.so.1/p') "$0"`
/** A program, because the browser must be in the engine's network. */
const OPEN_PAGE = `
  import { launchBrowser } from '${join(repositoryFolder, 'e2e/dist/nsqadmin/browser.js')}'
  const browser = await launchBrowser()
  const page = await browser.newPage()
  await page.goto('http://127.0.0.1:4171/topics/greetings')
  await page.getByRole('link', { name: 'demo' }).first().waitFor()
  await browser.close()`

async function stops(engine: Engine, container: string): Promise<void> {
  await engine.podman('kill', '--signal=TERM', container)
  assert.equal(await engine.podman('wait', container), '0')
}

test('the archive without Node, npm or a network', async (t) => {
  await using engine = await prepareOrSkip(t, () => {
    requireTools('chromium', 'dash')
    return Engine.start({})
  })
  if (engine === undefined) return
  const archive = await buildArchive(engine.folder)
  assert.match(basename(archive), /^tsq-[\d.]+-linux-\w+\.tar\.gz$/)
  const root = join(engine.folder, 'root')
  await engine.run('sh', '-ec', UNPACK, root, archive)
  for (const name of COMMANDS) symlinkSync(`${FOLDER}/bin/${name}`, `${root}/usr/local/bin/${name}`)
  mkdirSync(`${root}/decoy`)
  writeFileSync(`${root}/decoy/node`, '#!/bin/sh\nexit 99\n', { mode: 0o755 })
  const inRoot = (...flags: string[]): string[] => [
    'run',
    '--network=host',
    '--env=PATH=/decoy:/usr/local/bin:/bin',
    '--workdir=/data',
    ...flags,
    '--rootfs',
    root,
  ]

  await t.test('every command runs, and returns its exit code', async () => {
    const help = await engine.podman(
      ...inRoot('--rm'),
      'sh',
      '-ec',
      `for name in ${COMMANDS.join(' ')}; do $name --help 2>&1; done`,
    )
    for (const name of COMMANDS) assert.match(help, new RegExp(`Usage.* ${name}\\b`))
    assert.equal((await engine.attempt('podman', ...inRoot('--rm'), 'tsq', 'nonsense')).code, 2)
  })

  await t.test('go-nsq publishes and consumes, and a signal stops nsqd', () =>
    engine.scenario(async () => {
      await engine.podman(...inRoot('--detach', '--name=nsqd'), 'nsqd')
      await engine.shows(['curl', '-s', '127.0.0.1:4151/ping'], /^OK/)
      assert.equal(
        await engine.podman('exec', 'nsqd', 'readlink', '/proc/1/exe'),
        `${FOLDER}/lib/node`,
      )
      const addresses = ['-nsqd-tcp-address=127.0.0.1:4150', '-nsqd-http-address=127.0.0.1:4151']
      const report = await engine.run(
        await buildGoExchange(),
        ...addresses,
        '-topic=go',
        '-messages=500',
        '-snappy',
      )
      const { distinct, corrupt } = JSON.parse(report)
      assert.deepEqual([distinct, corrupt], [500, 0])
      await stops(engine, 'nsqd')
      assert.match(await engine.run('sh', '-c', 'podman logs nsqd 2>&1'), /INFO: bye$/)
    }),
  )

  await t.test("the manual's examples, a Python worker and the web UI work against tsq up", () =>
    engine.scenario(async () => {
      await engine.podman(...inRoot('--detach', '--name=up'), 'tsq', 'up')
      await engine.shows(['podman', 'logs', 'up'], /publish: +tsq pub/)
      await followManual(engine, `'${root}${FOLDER}/bin/tsq'`)
      await engine.podman(
        'exec',
        'up',
        'sh',
        '-ec',
        'tsq topic create greetings; tsq channel create greetings demo',
      )
      await engine.run(process.execPath, '--input-type=module', '--eval', OPEN_PAGE)
      await stops(engine, 'up')
    }),
  )

  await t.test('its nats-server, which is not in PATH, and its native addons are found', () =>
    engine.scenario(async () => {
      const flags = ['--replicated', '--demo=feeds', '--data=replicated']
      await engine.podman(...inRoot('--detach', '--name=up'), 'tsq', 'up', ...flags)
      await engine.shows(
        ['podman', 'exec', 'up', 'tsq', 'status'],
        /^feeds +OK [^]*NATS: writable/m,
      )
      await stops(engine, 'up')
    }),
  )
})
