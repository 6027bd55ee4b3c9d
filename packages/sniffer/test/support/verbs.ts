import { textList } from '@tsq/daemon'
import type { CommandEntry } from '@tsq/daemon/command'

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
