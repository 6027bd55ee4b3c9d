import { textList } from '@tsq/daemon'
import { type CommandEntry, runCommand } from '@tsq/daemon/command'
import { CapturedIo } from '@tsq/testing'

import * as sniffer from '../../src/index.ts'

/** `e2e/recording` tests `--producer-opt`, whose parser belongs to another package. */
const replay = sniffer.defineReplay({ clientOptions: textList, connectionOptionsOf: () => ({}) })

const verbs = Object.entries({ ...sniffer, replay }).flatMap(([key, verb]) => {
  const name = `tsq ${key.replace(/[A-Z]/, ' $&').toLowerCase()}`
  return 'run' in verb ? [{ name, summary: '', load: () => Promise.resolve(verb) }] : []
})
const groups = ['tsq', 'tsq recording'].map((name) => ({ name, summary: '' }))

/** The sniffer's commands: the export `sniffTop` is `tsq sniff top`. */
export const commands: readonly CommandEntry[] = [...groups, ...verbs]

export interface Result {
  readonly status: number
  readonly stdout: string
  readonly stderr: string
}

/** Runs a command to its end, inside this process. Signals and pipes need `Command`. */
export async function runVerb(
  words: readonly string[],
  input: string | Uint8Array = '',
): Promise<Result> {
  const io = new CapturedIo({ input })
  await runCommand(commands, words, io)
  const { code, out, err } = io.outcome
  return { status: code, stdout: out, stderr: err }
}
