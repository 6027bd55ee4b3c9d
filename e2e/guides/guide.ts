// Does what a guide says: runs its shell commands in their order, and compares what they print with the text that follows them.

import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import type { TestContext } from 'node:test'

import { findFreePort, TempFolder } from '@tsq/testing'

import { NsqdProcess } from '../crash/nsqd-process.ts'

const GUIDES = path.resolve(import.meta.dirname, '../../../docs/guides')
const MODULES = path.resolve(import.meta.dirname, '../../../node_modules')
const TSQ = path.resolve(import.meta.dirname, '../../../packages/tsq/bin/tsq.js')
const COMMANDS = /^```sh\n(?<commands>.*?)^```\n(?:\n```text\n(?<printed>.*?)^```\n)?/gms
const CONFIGURATION = /^```toml\n(.*?)^```\n/gms

const MAX_MS = 60_000

/** Takes a guide's commands through an nsqd that has the guide's configuration. */
export async function followGuide(t: TestContext, name: string): Promise<void> {
  const text = readFileSync(path.join(GUIDES, name), 'utf8')
  const folder = new TempFolder('guide')
  t.after(() => folder[Symbol.dispose]())
  // As if its packages had been installed there.
  symlinkSync(MODULES, folder.at('node_modules'))
  const configuration = [...text.matchAll(CONFIGURATION)].map(([, toml]) => toml).join('\n')
  writeFileSync(folder.at('nsqd.cfg'), configuration)
  const nsqd = new NsqdProcess(folder.path, [`--config=${folder.at('nsqd.cfg')}`])
  t.after(() => nsqd.end('SIGKILL'))
  await nsqd.listening()
  const env = { ...process.env, PATH: `${installTsq(folder, nsqd)}:${process.env['PATH']}` }
  for (const { groups } of text.matchAll(COMMANDS)) {
    const { commands: written = '', printed } = groups!
    const http = written.replaceAll('127.0.0.1:4151', nsqd.httpAddress)
    const commands = http.replaceAll(/127\.0\.0\.1:4150\b/g, nsqd.tcpAddress)
    const shell = ['-euo', 'pipefail', '-c', commands]
    const { status, stdout, stderr } = spawnSync('bash', shell, {
      cwd: folder.path,
      env,
      timeout: MAX_MS,
    })
    assert.equal(status, 0, `${commands}\n${stderr.toString()}`)
    if (printed !== undefined) assert.equal(stdout.toString(), printed, commands)
  }
}

/** Runs the commands of a guide that starts its own nodes as one script, with free ports instead of the guide's. */
export async function followWithOwnNodes(t: TestContext, name: string): Promise<void> {
  const guide = readFileSync(path.join(GUIDES, name), 'utf8')
  const parts = [...guide.matchAll(COMMANDS)].map(({ groups }) => groups!)
  let script = parts.map(({ commands }) => commands).join('')
  for (const address of new Set(script.match(/127\.0\.0\.1:\d+/g))) {
    const [, port = ''] = address.split(':')
    const free = String(await findFreePort())
    script = script
      .replaceAll(address, `127.0.0.1:${free}`)
      .replaceAll(`--port=${port}`, `--port=${free}`)
  }
  using folder = new TempFolder('guide')
  symlinkSync(path.join(MODULES, '.bin'), folder.at('bin'))
  const shell = spawn('bash', ['-euo', 'pipefail', '-c', script], {
    cwd: folder.path,
    env: { ...process.env, PATH: `${folder.at('bin')}:${process.env['PATH']}` },
    stdio: ['ignore', 'pipe', 'pipe'],
    // A group of its own, to end the nodes that it leaves running.
    detached: true,
    timeout: MAX_MS,
  })
  const ended = once(shell, 'close')
  t.after(() => ended)
  const output = { out: '', err: '' }
  shell.stdout.on('data', (bytes: Buffer) => (output.out += bytes.toString()))
  shell.stderr.on('data', (bytes: Buffer) => (output.err += bytes.toString()))
  const [code] = (await once(shell, 'exit')) as [number | null]
  process.kill(-shell.pid!, 'SIGKILL')
  assert.equal(code, 0, output.err)
  assert.equal(output.out, parts.map(({ printed = '' }) => printed).join(''))
}

/** Makes a `tsq` that finds this nsqd, as the real one finds that of its machine. Returns its folder. */
function installTsq(folder: TempFolder, { httpAddress }: NsqdProcess): string {
  const bin = folder.at('bin')
  mkdirSync(bin)
  const script = `#!/bin/sh
case "$1" in
  topic | channel | dead) about="$1 $2"; shift 2; set -- $about --nsqd-http-address=${httpAddress} "$@" ;;
esac
exec ${process.execPath} ${TSQ} "$@"
`
  writeFileSync(path.join(bin, 'tsq'), script, { mode: 0o755 })
  return bin
}
