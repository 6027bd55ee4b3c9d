// npm run archive: packs tsq with Node and nats-server into release/, for machines that have neither.

import path from 'node:path'
import { parseArgs } from 'node:util'

import { root } from '../manifests.ts'
import { buildArchive } from './build.ts'

const USAGE = `Usage: npm run archive -- [--node=<file>] [--nats-server=<file>] [--output=<folder>]

Writes tsq-<version>-<os>-<arch>.tar.gz for this platform, with its bill of materials and checksums.
It downloads a pinned Node from nodejs.org, and builds a pinned nats-server with Go. To build offline, supply both:
  --node         bin/node of an unpacked download of Node
  --nats-server  the program, with its LICENSE beside it as in NATS's downloads
  --output       by default release/`

/** npm runs a script in the root, wherever it was called. */
function fromCaller(file: string): string {
  return path.resolve(process.env['INIT_CWD'] ?? '.', file)
}

try {
  const { values } = parseArgs({
    options: {
      node: { type: 'string' },
      'nats-server': { type: 'string' },
      output: { type: 'string' },
      help: { type: 'boolean', short: 'h' },
    },
  })
  // Without "--" before them, npm takes the flags for its own settings, and passes them on as variables.
  const node = values.node ?? process.env['npm_config_node']
  const natsServer = values['nats-server'] ?? process.env['npm_config_nats_server']
  const output = values.output ?? process.env['npm_config_output'] ?? path.join(root, 'release')
  const programs = {
    node: node === undefined ? undefined : fromCaller(node),
    natsServer: natsServer === undefined ? undefined : fromCaller(natsServer),
  }
  console.log(values.help ? USAGE : buildArchive(fromCaller(output), programs))
} catch (error) {
  console.error(`cannot build the archive: ${(error as Error).message}`)
  process.exitCode = 1
}
