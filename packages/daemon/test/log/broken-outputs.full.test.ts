// A real daemon on real outputs that fail. `log-output.test.ts` enumerates the calls.

import assert from 'node:assert/strict'
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, constants, openSync, readFileSync } from 'node:fs'
import { Socket } from 'node:net'
import path from 'node:path'
import type { Readable } from 'node:stream'
import { test, type TestContext } from 'node:test'

import { LINUX_ONLY, TempFolder, until } from '@tsq/testing'

const FIXTURE = path.join(import.meta.dirname, '../fixtures/chatty.js')
/** More than the daemon queues. */
const LINES = 600

interface BrokenOutput {
  readonly stderr: number | 'pipe'
  /** Runs the daemon. */
  readonly wrapper?: readonly string[]
  readonly spawned?: (child: ChildProcess) => void
  /** Returns a function that reads all output so far. */
  readonly repair?: (child: ChildProcess) => () => string
}

const OUTPUTS: Readonly<Record<string, (folder: TempFolder) => BrokenOutput>> = {
  'a full device': () => ({ stderr: openSync('/dev/full', 'w') }),
  'a file that takes part of a line': (folder) => ({
    stderr: openSync(folder.at('log'), 'a'),
    wrapper: ['prlimit', '--fsize=15000:unlimited'],
    repair: ({ pid }) => {
      execFileSync('prlimit', [`--pid=${pid}`, '--fsize=unlimited'])
      return () => readFileSync(folder.at('log'), 'utf8')
    },
  }),
  'a socket whose reader is gone': () => ({
    stderr: 'pipe',
    spawned: ({ stderr }) => stderr!.destroy(),
  }),
  'a socket that nobody reads': () => ({ stderr: 'pipe', repair: ({ stderr }) => read(stderr!) }),
  'a pipe that nobody reads': (folder) => {
    execFileSync('mkfifo', [folder.at('pipe')])
    const fd = openSync(folder.at('pipe'), constants.O_RDONLY | constants.O_NONBLOCK)
    return {
      stderr: openSync(folder.at('pipe'), 'w'),
      repair: () => read(new Socket({ fd, writable: false })),
    }
  },
}

function read(stream: Readable): () => string {
  let text = ''
  stream.on('data', (chunk: Buffer) => (text += chunk.toString()))
  return () => text
}

function start(t: TestContext, output: BrokenOutput, format: string): ChildProcess {
  const { stderr, wrapper = [], spawned } = output
  const [command, ...args] = [...wrapper, process.execPath, FIXTURE, `--log-format=${format}`]
  const child = spawn(command, args, { stdio: ['ignore', 'ignore', stderr, 'ipc'] })
  t.after(() => child.kill('SIGKILL'))
  if (typeof stderr === 'number') closeSync(stderr)
  spawned?.(child)
  return child
}

/** The daemon's next report of how many lines it has lost. */
function report(child: ChildProcess): Promise<number> {
  return new Promise((resolve, reject) => {
    child.once('message', resolve)
    child.once('exit', (code) => reject(new Error(`the daemon ended with ${code}`)))
  })
}

async function overflow(child: ChildProcess): Promise<number> {
  await report(child)
  child.send(LINES)
  const lost = await report(child)
  assert.ok(lost > 0, `it lost ${lost} lines`)
  return lost
}

async function stop(child: ChildProcess): Promise<void> {
  child.kill('SIGTERM')
  assert.deepEqual(await once(child, 'exit'), [0, null])
}

const options = { skip: LINUX_ONLY, timeout: 60_000 }

for (const [name, open] of Object.entries(OUTPUTS)) {
  for (const format of ['text', 'json']) {
    test(`a daemon that logs ${format} to ${name} lives and counts`, options, async (t) => {
      using folder = new TempFolder('log')
      const output = open(folder)
      const child = start(t, output, format)
      const lost = await overflow(child)
      const text = output.repair?.(child)
      if (text !== undefined) {
        const kept = (): number => text().match(/line \.{10000}("\})?\n/g)?.length ?? 0
        await until('the other lines arrive', () => kept() === 1 + LINES - lost)
        await until('the loss is logged', () => text().includes(`LOG: lost ${lost} lines`))
        if (format === 'json') for (const line of text().trim().split('\n')) JSON.parse(line)
      }
      await stop(child)
    })
  }
}

test('a daemon stops although nobody reads its last lines', options, async (t) => {
  const child = start(t, { stderr: 'pipe' }, 'text')
  await overflow(child)
  await stop(child)
})

test('a version that cannot be written whole is a failure', options, () => {
  using folder = new TempFolder('log')
  for (const file of ['/dev/full', folder.at('out')]) {
    const stdout = openSync(file, 'w')
    const args = ['--fsize=5', process.execPath, FIXTURE, '--version']
    const { status, stderr } = spawnSync('prlimit', args, { stdio: ['ignore', stdout, 'pipe'] })
    closeSync(stdout)
    assert.equal(status, 1, file)
    assert.match(stderr.toString(), /cannot write the output: (ENOSPC|EFBIG)/)
  }
})
