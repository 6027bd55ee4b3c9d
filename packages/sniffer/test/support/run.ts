// The sniffer's commands as a program of their own: the export `sniffTop` is `sniff top`.

import { runCommand } from '@tsq/daemon/command'

import * as sniffer from '../../src/index.ts'

const verbs = Object.entries(sniffer).flatMap(([key, verb]) => {
  const name = `tsq ${key.replace(/[A-Z]/, ' $&').toLowerCase()}`
  return 'run' in verb ? [{ name, summary: '', load: () => Promise.resolve(verb) }] : []
})
const groups = ['tsq', 'tsq recording'].map((name) => ({ name, summary: '' }))
await runCommand([...groups, ...verbs], process.argv.slice(2))
