import { execFile } from 'node:child_process'
import type { TestContext } from 'node:test'

import { runCommand } from '@tsq/daemon/command'
import { Nsqd } from '@tsq/nsqd'
import { CapturedIo, type IoOptions, type Outcome, scriptOf, TempFolder } from '@tsq/testing'

import { commands } from '../../src/commands.ts'

/** Runs a verb of `tsq` to its end, inside this process. It does not sync unless asked to, so that a change is complete by the end of its turn. */
export function tsq(...args: readonly string[]): Promise<Outcome> {
  return tsqWith({}, ...args)
}

/** The same, with the given standard input or environment. */
export async function tsqWith(given: IoOptions, ...args: readonly string[]): Promise<Outcome> {
  const io = new CapturedIo(given)
  await runCommand(commands, args, io)
  return io.outcome
}

/** Runs `tsq` as a process, as its daemons and tools need. */
export function spawnTsq(...args: readonly string[]): Promise<Outcome> {
  return new Promise((resolve) => {
    execFile(process.execPath, [scriptOf('tsq'), ...args], (error, out, err) => {
      resolve({ code: Number(error?.code ?? 0), out, err })
    })
  })
}

/** The same, with standard output closed before the first line. */
export function tsqIntoClosedPipe(...args: readonly string[]): Promise<Outcome> {
  return new Promise((resolve) => {
    execFile(process.execPath, [scriptOf('tsq'), ...args], (error, out, err) => {
      resolve({ code: Number(error?.code ?? 0), out, err })
    }).stdout!.destroy()
  })
}

/** Splits a command line like a shell, up to its first redirection. */
export function wordsOf(line: string): string[] {
  const words = line.match(/[<>].*|(?:'[^']*'|"[^"]*"|\S)+/g) ?? []
  return words
    .filter((word) => !/^[<>]/.test(word))
    .map((word) => word.replace(/'([^']*)'|"([^"]*)"/g, '$1$2'))
}

let started = 0

/** An nsqd for one test, inside this process. */
export async function startNsqd(t: TestContext, nodeId = ++started, options = {}): Promise<Nsqd> {
  const folder = new TempFolder('tsq')
  const nsqd = await Nsqd.start({
    nodeId,
    dataPath: folder.path,
    tcpAddress: '127.0.0.1:0',
    httpAddress: '127.0.0.1:0',
    broadcastAddress: '127.0.0.1',
    ackAfter: 'write',
    ...options,
  })
  t.after(async () => {
    await nsqd.close()
    folder[Symbol.dispose]()
  })
  return nsqd
}
