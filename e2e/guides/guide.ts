// Follows a guide: runs its `sh` blocks in order, and compares what each prints with the `text` block after it. Guides
// show what a person types and sees, so waiting, ports and values that vary are handled here.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import type { TestContext } from 'node:test'

import { findFreePort, scriptOf, TempFolder } from '@tsq/testing'

const GUIDES = path.resolve(import.meta.dirname, '../../../docs/guides')
const MODULES = path.resolve(import.meta.dirname, '../../../node_modules')
const COMMANDS = /^```sh\n(?<commands>.*?)^```\n(?:\n```text\n(?<printed>.*?)^```\n)?/gms
const TOPOLOGY = /^```toml\n(# topology\.toml\n.*?)^```\n/ms
const CONFIGURATION = /^```toml\n(?!# topology\.toml)(.*?)^```\n/gms
const PROGRAM = /^```mjs\n\/\/ (\S+\.mjs)\n(.*?)^```\n/gms
const END_OF_BLOCK = '\u001E'
const MAX_MS = 180_000

/** What differs from run to run, or comes from the variable that points commands at the test's cluster. */
const VARYING: readonly (readonly [pattern: RegExp, placeholder: string])[] = [
  [/.*: using --\S+ from TSQ_CLI_\w+/g, ''],
  [/\S+ (?=\(127\.0\.0\.1:)/g, '<host>'],
  [/\b(?:127\.0\.0\.1|[abc]):\d+/g, '<address>'],
  [/\b[\da-f]{16}\b/g, '<id>'],
  [/\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)?/g, '<time>'],
  [/\b\d[\d.]* ?(?:µs|ms|s)\b/g, '<duration>'],
]

/** Guides do not show these. */
const LOG_LINE = /(?:(?:\[nsqd\] )?\d{4}\/\d\d\/\d\d |Adding consumer for topic).*\n/g

/** Runs `tsq up` with the guide's flags in the background, and points later commands at it. */
const START_CLUSTER = `tsq up --base-port=0 --nsqadmin=false$1 > up.log &
until grep -qs 'tsq pub' up.log; do kill -0 $! || { cat up.log >&2; exit 1; }; sleep 0.1; done
read -r _ _ tcp _ < <(grep '^ *nsqd-1  *tcp' up.log)
http=$(sed -n 's|^ *nsqd-1  *tcp.*http://||p' up.log)
export TSQ_CLI_LOOKUPD_HTTP_ADDRESS=$(sed -n 's|^ *nsqlookupd-1  *tcp.*http://||p' up.log)`

export interface Block {
  readonly commands: string
  /** Undefined if the guide shows no output. */
  readonly printed: string | undefined
}

/** Replaces text in a guide's commands, for steps that a person does by hand, such as waiting or pressing Ctrl-C. */
export type Adaptation = readonly [printed: string | RegExp, replacement: string]

interface Options {
  readonly adapt?: readonly Adaptation[]
  /** The `node_modules` that has tsq; the checkout's by default. */
  readonly modules?: string
}

export function readGuide(name: string): string {
  return readFileSync(path.join(GUIDES, name), 'utf8')
}

export function blocksIn(text: string): Block[] {
  return Array.from(text.matchAll(COMMANDS), ({ groups }) => ({
    commands: groups!['commands']!,
    printed: groups!['printed'],
  }))
}

/** Turns each `mjs` block that opens with its file name in a comment into a command that saves it. */
function withProgramsSaved(text: string): string {
  return text.replaceAll(PROGRAM, (_, file: string, code: string) => {
    const escaped = code.replaceAll(/[$\\`]/g, '\\$&')
    return ['```sh', `cat > ${file} <<END`, `${escaped}END`, '```', ''].join('\n')
  })
}

/** Follows a guide that starts with `tsq up`. Its `toml` blocks are the file `nsqd.cfg`, or `topology.toml` if a comment says so. */
export async function followGuide(
  t: TestContext,
  name: string,
  options: Options = {},
): Promise<void> {
  const text = withProgramsSaved(readGuide(name))
  const folder = project(t, options)
  const configuration = Array.from(text.matchAll(CONFIGURATION), ([, toml]) => toml)
  writeFileSync(folder.at('nsqd.cfg'), configuration.join('\n'))
  const topology = TOPOLOGY.exec(text)?.[1]
  if (topology !== undefined) writeFileSync(folder.at('topology.toml'), topology)
  await runBlocks(blocksIn(text), folder.path, (script) =>
    adapted(script, [...(options.adapt ?? []), [/^tsq up\b(.*)$/m, START_CLUSTER]])
      .replaceAll(/^tsq pub /gm, 'tsq pub --nsqd-tcp-address=$tcp ')
      .replaceAll('127.0.0.1:4150', '$tcp')
      .replaceAll('127.0.0.1:4151', '$http')
      // A quoted here-document would not expand the address.
      .replaceAll("<<'END'", '<<END'),
  )
}

/** Follows a guide that starts its own nodes, with free ports instead of the guide's. */
export async function followWithOwnNodes(
  t: TestContext,
  name: string,
  options: Options = {},
): Promise<void> {
  const blocks = blocksIn(readGuide(name))
  const ports = new Map<string, number>()
  for (const { commands } of blocks) {
    for (const [, port] of commands.matchAll(/127\.0\.0\.1:(\d+)/g)) {
      if (!ports.has(port!)) ports.set(port!, await findFreePort())
    }
  }
  await runBlocks(blocks, project(t, options).path, (script) =>
    adapted(script, options.adapt ?? []).replaceAll(/(?<=127\.0\.0\.1:|--port=)\d+/g, (port) =>
      String(ports.get(port) ?? port),
    ),
  )
}

/** A command that waits for the nodes with these HTTP ports. */
export function waitForNsqd(...ports: readonly number[]): string {
  const urls = ports.map((port) => `http://127.0.0.1:${port}/ping`).join(' ')
  return `curl -s --retry 60 --retry-delay 1 --retry-connrefused ${urls} > /dev/null`
}

/** Runs blocks in one shell, in a folder with a `node_modules`, and ends what they leave running. */
export async function runBlocks(
  blocks: readonly Block[],
  cwd: string,
  rewrite: (script: string) => string,
): Promise<void> {
  const script = blocks.map(({ commands }) => `${commands}echo ${END_OF_BLOCK}\n`).join('')
  const shell = spawn('bash', ['-euo', 'pipefail', '-c', `exec 2>&1\n${rewrite(script)}`], {
    cwd,
    env: { ...process.env, PATH: `${cwd}/.bin:${cwd}/node_modules/.bin:${process.env['PATH']}` },
    stdio: ['ignore', 'pipe', 'inherit'],
    detached: true,
    timeout: MAX_MS,
  })
  const ended = once(shell, 'close')
  let output = ''
  shell.stdout.setEncoding('utf8').on('data', (text: string) => (output += text))
  const [code] = (await once(shell, 'exit')) as [number | null]
  try {
    process.kill(-shell.pid!, 'SIGTERM')
  } catch {
    // Nothing was left running.
  }
  await ended
  assert.equal(code, 0, output)
  const outputs = output.replaceAll(LOG_LINE, '').split(END_OF_BLOCK)
  assert.ok(blocks.some(({ printed }) => printed !== undefined))
  for (const [i, { commands, printed }] of blocks.entries()) {
    if (printed !== undefined) assertPrinted(outputs[i]!, printed, commands)
  }
}

/** A new folder, as if tsq had been installed there. */
export function project(t: TestContext, { modules = MODULES }: Options = {}): TempFolder {
  const folder = new TempFolder('guide')
  t.after(() => folder[Symbol.dispose]())
  symlinkSync(modules, folder.at('node_modules'))
  if (modules === MODULES) writeLauncher(folder.at('.bin'))
  return folder
}

/** Makes `tsq` the same build that the other tests start. */
function writeLauncher(folder: string): void {
  const script = `#!/bin/sh\nexec '${process.execPath}' '${scriptOf('tsq')}' "$@"\n`
  mkdirSync(folder)
  writeFileSync(path.join(folder, 'tsq'), script, { mode: 0o755 })
}

function adapted(script: string, adaptations: readonly Adaptation[]): string {
  return adaptations.reduce((before, [printed, replacement]) => {
    const after = before.replace(printed, replacement)
    assert.notEqual(after, before, `the guide no longer has ${String(printed)}`)
    return after
  }, script)
}

/** Ignores white space, since columns vary in width and curl prints no newline. */
function normalize(text: string): string {
  const masked = VARYING.reduce((rest, [pattern, name]) => rest.replaceAll(pattern, name), text)
  return masked.replaceAll(/\s/g, '')
}

/** In the guide, `…` matches anything. */
function assertPrinted(actual: string, printed: string, commands: string): void {
  const parts = normalize(printed).split('…')
  const pattern = parts.map((part) => RegExp.escape(part)).join('.*')
  const message = `${commands}printed:\n${actual}\nbut the guide shows:\n${printed}`
  assert.match(normalize(actual), new RegExp(`^${pattern}$`), message)
}
